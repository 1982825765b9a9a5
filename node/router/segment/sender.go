package segment

import "time"

// Sender says whose goroutine sends a message: a client's or a worker's.
//
// A client whose round has one target sends the message itself. It would only wait otherwise, and so
// saves two switches between goroutines. But it must return by its deadline, and it sends one message
// only, because its own replies would wait for any other. So it starts a worker for what it leaves behind.
//
// A worker has no deadline of its own, and sends until its queue is empty. What it puts back into that
// queue therefore needs no other sender.
type Sender struct {
	Until time.Time // the client's deadline, at which the message is given up
}

// Worker is the Sender that is no client.
var Worker = Sender{}
