package generic

import (
	"bytes"
	"testing"

	"shardkv/internal/kv"
)

// If this fails, a replica of release 0.4.0 refuses a logged COPY that the others execute.
func TestOnlyTheLastDatabaseIsLogged(t *testing.T) {
	for args, want := range map[string]string{
		"a b DB 16 DB 1":                "a b DB 1",
		"db db db 1 REPLACE DB 17 DB 2": "db db REPLACE DB 2",
		"a b DB 1 REPLACE":              "a b DB 1 REPLACE",
		"a db":                          "a db",
	} {
		parser := kv.Command{Args: bytes.Fields([]byte(args))}.Parser()
		if got := bytes.Join(lastDatabaseOnly(parser), []byte(" ")); string(got) != want || parser.Failed() {
			t.Errorf("COPY %s becomes %q, want %q", args, got, want)
		}
	}
}
