package group

// QueueMemory returns the bytes that the client commands of a group with that
// Config.QueueBytes may take here: the batches that wait for an entry, and the
// entries on their way, each as commands and encoded.
func QueueMemory(queueBytes int64) int64 { return queueBytes + 2*proposers*entryBytes }
