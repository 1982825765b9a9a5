package kv

// ReplyError is an error that a client gets as its reply. Code inside a node decides by its code.
type ReplyError struct {
	Code ErrorCode
	Text string // the whole reply, such as "TRYAGAIN …"
}

// NewError is errors.New with a code. Each call returns a distinct error.
func NewError(code ErrorCode, text string) error { return &ReplyError{code, text} }

func (e ReplyError) Error() string { return e.Text }

// Reply returns the error as a reply with the same code.
func (e ReplyError) Reply() Reply { return CodedError(e.Code, e.Text) }

// Err returns an Error reply as an error with the same code.
func (p Reply) Err() ReplyError { return ReplyError{p.Code(), string(p.Data)} }

// ErrorOf returns the ReplyError that err is or yields. Any other error, such as a txn.Refusal,
// may quote the log or a peer, and is classified by its text as their replies are.
func ErrorOf(err error) ReplyError {
	switch e := err.(type) {
	case *ReplyError:
		return *e
	case ReplyError:
		return e
	case interface{ Err() ReplyError }:
		return e.Err()
	}
	return ErrorReply(err.Error()).Err()
}
