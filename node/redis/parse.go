package redis

import (
	"errors"
	"fmt"
	"strings"

	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// parse reads a command on data, unless the cluster's version does not have it yet or
// the user may not run it.
func (c *conn) parse(cmd *command, args [][]byte) (kv.Command, error) {
	return c.parseIn(c.db, cmd, args)
}

func (c *conn) parseIn(db uint8, cmd *command, args [][]byte) (kv.Command, error) {
	if err := c.available(cmd); err != nil {
		return kv.Command{}, err
	}
	data, err := cmd.Parse(args)
	if err != nil {
		return data, err
	}
	if need := data.Version(); need > cmd.Version {
		if err := c.require("the empty key", need); err != nil {
			return data, err
		}
	}
	data.DB = db
	if c.server.config.Redirect {
		if err := checkOneDatabase(data); err != nil {
			return data, err
		}
	}
	return data, c.user().Check(data)
}

// checkOneDatabase refuses what leaves database 0, the only one of Redis Cluster.
func checkOneDatabase(cmd kv.Command) error {
	switch name := cmd.Name(); {
	case name == "move":
		return errors.New("ERR MOVE is not allowed in cluster mode")
	case name == "copy" && len(cmd.AllKeys()) > len(cmd.Keys()):
		return errors.New("ERR Copying to another database is not allowed in cluster mode")
	}
	return nil
}

// available refuses a command that the cluster's version does not have yet.
func (c *conn) available(cmd *command) error {
	if cmd.Version == version.V1 || cmd.Version <= c.server.config.ClusterVersion() {
		return nil
	}
	return c.require(strings.ToUpper(cmd.Name), cmd.Version)
}

func (c *conn) require(what string, need version.Cluster) error {
	if err := version.Require(what, need, c.server.config.ClusterVersion()); err != nil {
		return fmt.Errorf("ERR %w", err)
	}
	return nil
}
