package resp

// ReadAhead buffers input for later calls of Next, so that a blocked client's disconnect
// is seen. It returns the connection's error, or nil once BatchBytes are buffered. The
// Reader stays usable after a deadline.
func (r *Reader) ReadAhead() error {
	for len(r.buf)-r.from < BatchBytes {
		if err := r.fill(); err != nil {
			return err
		}
	}
	return nil
}
