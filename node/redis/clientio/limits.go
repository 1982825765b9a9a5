package clientio

import "time"

// Limits that other packages refer to.
const (
	BatchReplies  = 1 << 20          // bytes of replies that are made together, judged by the last ones
	LargeReply    = 64 << 10         // from this average size on, replies wait for their reader
	KeepAliveIdle = 60 * time.Second // before the first TCP keepalive probe
)

const (
	unsentBytes  = 128 << 10              // of replies, that the kernel keeps for a client that does not read
	writeChunk   = 64 << 10               // bytes that a client must take within the write timeout
	batchGrowth  = 16                     // values asked for together at most, compared with the last time
	unreadLarge  = 256 << 10              // of large replies that a client may leave before the next are held back
	aheadGrace   = 50 * time.Millisecond  // for a client that reads, before that
	aheadRate    = 4 << 20                // bytes a second of large replies that are made all the same, for all clients
	aheadMost    = 5 * time.Second        // that a client waits for its part of that
	stuckAfter   = 250 * time.Millisecond // without reading, from which a client may be stuck in sending
	maxGathering = 16                     // connections at once that read ahead: see Conn.Next
	lingerBytes  = 64 << 20               // read and dropped after a last reply, so that the reply arrives
	lingerTime   = time.Second            // the same in time
	briefLinger  = 100 * time.Millisecond // the same when the server closes, or turns a client away
	keepAliveGap = 15 * time.Second       // between TCP keepalive probes
	keepAliveMax = 4                      // unanswered ones end the connection
)
