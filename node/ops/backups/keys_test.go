package backups

import (
	"errors"
	"net/http"
	"testing"

	"shardkv/internal/txn"
	"shardkv/node/api"
)

func TestOnlyKeysThatWereNotWrittenMayBeResent(t *testing.T) {
	for cause, want := range map[error]int{
		new(txn.Doubt):    http.StatusGatewayTimeout,
		txn.ErrUnprepared: http.StatusServiceUnavailable,
	} {
		_, err := keysFailure(cause, "")
		if got, ok := errors.AsType[*api.Error](err); !ok || got.Status != want {
			t.Errorf("%v: got %#v, want status %d", cause, err, want)
		}
	}
}
