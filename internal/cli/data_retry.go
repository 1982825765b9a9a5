package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"slices"
	"strings"

	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"
)

// maxWriteAttempts bounds the wait if the key's group is down, which no other node can mend.
const maxWriteAttempts = 3

// nodeForData describes the client's node. If that is the node of a file and has failed, a seed takes its place.
func nodeForData(ctx context.Context, cmd *ucli.Command, cl *client) (*client, api.Node, error) {
	node, failure := cl.redisPort(ctx)
	if failure == nil || isRefusal(failure) || cmd.IsSet("addr") {
		return cl, node, failure
	}
	file, _ := findNodeFile(cmd) // It has been read before.
	if file == nil {
		return cl, node, failure
	}
	for _, seed := range file.seedClients(cmd) {
		if node, err := seed.redisPort(ctx); err == nil {
			return seed, node, nil
		}
	}
	return cl, node, failure
}

// givenAddrs returns the addresses of --addr, which may lead to nodes that are not reached as they advertise.
func givenAddrs(cmd *ucli.Command) (addrs []string) {
	clients, _ := newClients(cmd) // The command has checked them already.
	for _, cl := range clients {
		addrs = append(addrs, cl.addr)
	}
	return addrs
}

// writeOnce sends a write to the first node, and after a failure to others. It takes effect once.
func (c *client) writeOnce(ctx context.Context, first api.Node, given []string, args []string) (reply, error) {
	args = slices.Concat([]string{"ONCE", rand.Text(), "0"}, args)
	r, err := c.askNode(ctx, first, args...)
	others := appendNew(given, strings.FieldsFunc(first.OtherNodes, func(r rune) bool { return r == ',' })...)
	others = slices.DeleteFunc(others, func(addr string) bool { return addr == c.addr })
	attempts := 1
	for _, addr := range append(others, c.addr) {
		if !mayRepeat(err) || attempts == maxWriteAttempts || ctx.Err() != nil {
			break
		}
		other := *c
		other.addr = addr
		node, unreachable := other.redisPort(ctx)
		if unreachable != nil || node.ClusterID != first.ClusterID { // From here, an advertised address may lead to another cluster.
			continue
		}
		attempts++
		again, failure := other.askNode(ctx, node, args...)
		// A refusal of this copy does not say that an earlier one has not run.
		if failure == nil || !inDoubt(err) || errorKind(failure) == "WRONGTYPE" {
			r, err = again, failure
		}
	}
	return r, err
}

func inDoubt(err error) bool { return errors.Is(err, errUnanswered) || errorKind(err) == "TIMEOUT" }

// mayRepeat says whether another node might give a write its reply.
func mayRepeat(err error) bool {
	kind := errorKind(err)
	return inDoubt(err) || kind == "TRYAGAIN" || kind == "CLUSTERDOWN" || errors.As(err, new(net.Error))
}
