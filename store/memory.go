package store

// Memory returns the bytes that a store of this configuration may take. Badger
// is built without jemalloc, so all of it is in the Go heap; tables and their
// indexes are mapped, and the kernel's to keep.
func (c Config) Memory() int64 {
	c.Dir = "." // required, and of no account here
	if full, err := c.withDefaults(); err == nil {
		c = full
	}
	// The newest layer, the one that becomes a table, kept ones.
	memory := (2 + keptLayers) * c.MemTableBytes
	// The index of that table while it is built, and of one that a merge makes. Where keys are
	// as large as blocks it is as large as the table, and its buffer grows by doubling.
	memory += 3 * (c.MemTableBytes + tableBytes)
	// Badger's own memtable, with nodes and room for a transaction of its own.
	memory += unusedMemtable * 130 / 100
	return memory
}
