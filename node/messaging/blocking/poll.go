package blocking

import (
	"shardkv/internal/kv"
	"shardkv/internal/kv/condition"
	"shardkv/internal/kv/stream"
)

// idleAfter polls in a row that found nothing make a connection idle. After a single one,
// a worker may just be on its way to its second queue.
const idleAfter = 2

// Exec runs a pipeline without waiting for data. The replies are valid until the next call.
type Exec func(...kv.Command) []kv.Reply

// Poller keeps a connection that polls empty queues, with commands such as RPOP, from writing
// to the log. The zero value is ready for use.
type Poller struct {
	misses int
}

// Idle says whether the connection's last polls have found nothing.
func (p *Poller) Idle() bool { return p.misses >= idleAfter }

// Observe notes the replies to a pipeline. It ignores a queue that is unavailable, and blocking
// commands: a worker may poll one empty queue between waits for another.
func (p *Poller) Observe(cmds []kv.Command, replies []kv.Reply) {
	for i, reply := range replies {
		switch _, blocks := cmds[i].Timeout(); {
		case !condition.Polls(cmds[i]), blocks, Retryable(reply):
		case condition.TookNothing(cmds[i], reply):
			p.misses = min(p.misses+1, idleAfter)
		default:
			p.misses = 0
		}
	}
}

// Probe finds out by reads whether all commands would take nothing. If so it returns their
// replies. It also returns replies if the keys are unavailable, since the commands' time is up then.
func Probe(cmds []kv.Command, exec Exec) ([]kv.Reply, condition.Finding) {
	var probes []kv.Command
	for _, cmd := range cmds {
		probe, ok := condition.Probe(cmd)
		if !ok {
			return nil, condition.Unknown
		}
		probes = append(probes, probe)
	}
	for _, cmd := range cmds {
		probes = append(probes, stream.ProbeEach(cmd)...)
	}
	answers := exec(probes...)
	replies := make([]kv.Reply, len(cmds))
	for i, cmd := range cmds {
		reply, found := condition.Interpret(cmd, answers[i])
		if Retryable(answers[i]) {
			reply = answers[i]
		} else if found != condition.Nothing {
			return nil, found
		}
		replies[i] = reply
	}
	return replies, condition.Nothing
}
