package resp

// ReadAhead buffers input for later calls of Next, so that a blocked client's disconnect
// is seen. It returns the connection's error, or nil once BatchBytes are buffered or
// memory is short. The Reader stays usable after a deadline.
func (r *Reader) ReadAhead() error {
	for {
		if read, err := r.ReadMore(); !read {
			return err
		}
	}
}

// ReadMore is one read of ReadAhead, and says whether it has brought input.
func (r *Reader) ReadMore() (read bool, err error) {
	if r.Len() >= BatchBytes {
		return false, nil
	}
	err = r.fill(false)
	if err == errNoMemory {
		return false, nil
	}
	return err == nil, err
}

// Poll is ReadAhead for what has arrived already. A connection without a descriptor must
// see to it that its reads do not wait. An error is left for Next.
func (r *Reader) Poll() {
	r.poll = true
	_ = r.ReadAhead()
	r.poll = false
}

// Len returns the bytes that have been read and not handed out.
func (r *Reader) Len() int { return len(r.buf) - r.from }

// Counts returns the bytes that were read in all, and those that wait to be handed out.
// Any goroutine may call it.
func (r *Reader) Counts() (received, unparsed int64) { return r.received.Load(), r.unparsed.Load() }

func (r *Reader) countRead(bytes int) {
	if bytes > 0 {
		r.received.Add(int64(bytes))
	}
	r.unparsed.Store(int64(r.Len()) + r.parse.earlyBytes)
}
