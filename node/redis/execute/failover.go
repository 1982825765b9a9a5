package execute

import (
	"slices"

	"shardkv/node/redis/command"
	"shardkv/node/redis/introspect"
)

// mustDisconnect says whether a command ends the connection, because its client may have repeated it
// elsewhere, or is looking for the master and should ask another node. An open transaction is then
// discarded as a whole.
func (p *pipeline) mustDisconnect(cmd *command.Command, args [][]byte) bool {
	if p.conn.outdated {
		return !p.conn.client.Subscribed() || !cmd.ChangesSubscriptions() && cmd.FullName != "ping"
	}
	if cmd.FullName == "exec" {
		return slices.ContainsFunc(p.conn.multi.queue, func(k call) bool { return p.mustDisconnect(k.cmd, k.args) })
	}
	if !introspect.IsDiscovery(cmd) {
		return false
	}
	// Earlier commands are answered first. The node may find itself cut off while they run.
	return !p.flush() || !p.conn.config.Node.AnswersDiscovery(cmd, args)
}
