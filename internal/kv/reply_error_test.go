package kv

import (
	"errors"
	"testing"
)

func TestErrorOf(t *testing.T) {
	for err, want := range map[error]ErrorCode{
		NewError(Locked, "TRYAGAIN locked"): Locked,
		DeferredReply.Err():                 Deferred,
		errors.New("OOM from a peer"):       NoSpace,
		errors.New(TextReplySize):           LargeReply,
		errors.New("ERR anything else"):     Final,
	} {
		got := ErrorOf(err).Reply()
		if got.Code() != want || string(got.Data) != err.Error() {
			t.Errorf("%v: %q with code %d, want code %d", err, got.Data, got.Code(), want)
		}
	}
}
