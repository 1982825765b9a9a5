package execute

import (
	"slices"
	"testing"

	"shardkv/node/redis/command"
	"shardkv/node/redis/introspect"
)

func TestEveryCommandHasOneHandler(t *testing.T) {
	for _, container := range command.Table {
		for _, cmd := range append([]*command.Command{container}, container.Subs...) {
			ways := []bool{
				cmd.OnData, cmd.IsEval(), cmd.Publishes(), cmd.FullName == "exec", cmd.FullName == "once", handlers[cmd.FullName] != nil,
				scopedHandlers[cmd.FullName] != nil, introspect.Handles(cmd), len(cmd.Subs) > 0 && !cmd.Takes(1),
			}
			if n := len(slices.DeleteFunc(ways, func(b bool) bool { return !b })); n != 1 {
				t.Errorf("%s has %d handlers", cmd.FullName, n)
			}
		}
	}
}
