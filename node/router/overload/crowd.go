package overload

import "time"

// A client that hangs up connects again and repeats its request, which may again wait in vain. To check and parse a
// long pipeline can take almost as long as to execute it, so such clients alone could use up the processors.
// They therefore wait before that, where the others have given up. Their keys are not known yet.

// hangUp is the share of the last request whose client has hung up at an overloaded gate.
type hangUp struct {
	share share
	at    time.Time
}

// JoinCrowd gives an empty Ticket a share like those of the clients that are hanging up, and says whether there are any.
func (c *Controller) JoinCrowd(t *Ticket) bool {
	last := c.lastHangUp.Load()
	if last == nil || len(t.shares) > 0 || time.Since(last.at) > c.timeout || last.share.size.queued.Load() == 0 {
		return false
	}
	t.Kind = unparsed
	t.shares = append(t.shares, last.share)
	return true
}

// noteHangUp says that the client of a share has left, before or after its admission.
func (c *Controller) noteHangUp(s *share) {
	s.gate.noteHangUp(s.waiter)
	if s.gate.overloaded() {
		c.hangUps.note(s.key.group)
		c.lastHangUp.Store(&hangUp{share{key: s.key, weight: s.weight, size: s.size}, time.Now()})
	}
}
