//lint:file-ignore ST1005 Clients get these errors in the words of Redis.

package execute

import (
	"fmt"
	"strings"

	"shardkv/internal/kv"
	"shardkv/node/redis/reply"
	"shardkv/node/script"
	"shardkv/node/script/function"
)

func (s *scope) functionDump([][]byte) kv.Reply {
	set, err := s.libraries()
	if err != nil {
		return s.fail(err)
	}
	return set.Dump()
}

// functionRestore accepts a repetition with redirects, as functionLoad does.
func (s *scope) functionRestore(args [][]byte) kv.Reply {
	config, policy := s.conn.config, "append"
	if len(args) > 4 {
		return reply.BadSubcommand(args)
	} else if len(args) == 4 {
		policy = strings.ToLower(string(args[3]))
	}
	if policy != "append" && policy != "replace" && policy != "flush" {
		return kv.ErrorReply("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
	}
	libraries, err := function.ReadDump(args[2], func(l *script.Library) error {
		return l.Register(s.ctx, config.Scripts, config.scriptInput())
	})
	if err != nil {
		return reply.Error(err)
	}
	return s.changeLibraries(reply.OK, func(s *scope) error {
		set, err := s.libraries()
		if err != nil {
			return err
		}
		if policy == "flush" {
			return config.Functions.ReplaceAll(s.exec, set, libraries)
		}
		for _, l := range libraries {
			if policy == "append" && set.Has(l.Name) && !(config.Redirect && set.Holds(l)) {
				return fmt.Errorf("ERR Library %.*s already exists", reply.Quoted, l.Name)
			}
		}
		return config.Functions.Put(s.exec, set, libraries...)
	})
}
