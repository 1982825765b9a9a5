package redis

import (
	"slices"
	"strings"
	"testing"

	"shardkv/internal/rdb"
	"shardkv/node/access/acl"
)

func TestRestoreIsDecodedOnlyToBeExecuted(t *testing.T) {
	// A string that claims 65 MiB, which only the decoder refuses.
	tooLong := "\x00\xc3\x80\x00\x10\x00\x00\x80\x04\x10\x00\x00" + strings.Repeat("x", 1<<20) + "\x09" + strings.Repeat("\x00", 9)
	k := dialDirect(t, func(c *Config) {
		c.Users = acl.NewTable([]acl.Account{testAccount("app", acl.Write, "app:*")})
	})
	k.matches("AUTH app pw-app", "OK")
	expectPart(t, k.ask("RESTORE", "app:1", "0", tooLong), "exceeds maximum")
	expectPart(t, k.ask("RESTORE", "other", "0", tooLong), "NOPERM")
	expectPart(t, k.ask("COMMAND", "GETKEYS", "RESTORE", "other", "0", tooLong), "[other]")
	k.matches("MULTI", "OK")
	expectPart(t, k.ask("RESTORE", "app:1", "0", tooLong), "QUEUED")
	k.matches("EXEC", "-ERR string exceeds maximum")
}

func TestSlowLogShowsRestoreAsSent(t *testing.T) {
	k := dial(t, serve(t, newFake(), nil))
	k.matches("CONFIG SET slowlog-log-slower-than 0", "OK")
	payload := string(encodeString([]byte("v")))
	k.ask("RESTORE", "k", "0", payload, "REPLACE")
	expectPart(t, k.ask("SLOWLOG", "GET", "1"), "[RESTORE k 0 "+payload+" REPLACE]")
}

func encodeString(value []byte) []byte {
	return rdb.EncodePieces(len(value), slices.Values([][]byte{value}))
}
