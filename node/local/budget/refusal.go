package budget

import "shardkv/internal/kv"

// Refusal says that memory was not granted. Its text is a whole error reply, which is
// true only if the request has had no effect.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// Err returns the refusal with its code.
func (r Refusal) Err() kv.ReplyError { return kv.ReplyError{Code: kv.NoSpace, Text: string(r)} }
