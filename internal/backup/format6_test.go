package backup

import (
	"strings"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/standby"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/version"
)

// Values that are stored apart from their expiry keep their sort keys. Package archive pins the manifests.
func TestFormat6IsUnchanged(t *testing.T) {
	long := strings.Repeat("LONG", 30)
	formattest.Bytes(t, sumOfPatch(t, version.V8, 1, "SET k "+long, "PEXPIREAT k 9000"), "d4ad7e8d821e333717a13d30cb50d76152314fca7ea3df84dc213364daecc469")
	formattest.Bytes(t, sumOfPatch(t, version.V8, 6, "HSETEX k PXAT 9000 FIELDS 1 # "+long, "HPEXPIREAT k 8000 FIELDS 1 1;HPERSIST k FIELDS 1 2;HDEL k 3"),
		"823e93100c9d4425a2de25ddea056b9f5de049d3b0ef24b0291193feef475df9")
}

func TestVersion8RequestsAreUnchanged(t *testing.T) {
	record := Record{DB: 2, Key: []byte("key"), Type: kv.Hash, ExpireAt: 30, Offset: 6, EarlierExpiry: 20}
	record.Add([][]byte{[]byte("f"), []byte("v")})
	formattest.Codec(t, record, func(r Record, b []byte) []byte { return r.Append(b) }, readRecord, "\x02\x03key\x0econtinued hash\x14\x1e\x06\x01\x05\x02\x01f\x01v")

	const apply = "\x07cluster\x04"
	formattest.Bytes(t, AppendApply(nil, "cluster", 4), apply)
	if cluster, term, records, err := ReadApply([]byte(apply + "records")); cluster != "cluster" || term != 4 || string(records) != "records" {
		t.Errorf("read %q, %d and %q: %v", cluster, term, records, err)
	}

	all := strings.Repeat("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", 4) // 256 bits
	roles := RoleRequest{Terms: []uint64{4}, Next: standby.Shards{{Role: standby.Standby, Term: 6}}, Empty: Replaced{0: AllDatabases}}
	formattest.Bytes(t, roles.Command(0).Append(nil), "\xf5\x016\x04\x02\x06\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"+all)
}

func TestVersion8CommandsOfRecordsAreUnchanged(t *testing.T) {
	for _, c := range []struct {
		record   Record
		released string
	}{
		{Record{Type: kv.List, Offset: 6}, "\xff\x02\xf7\x03\x03key\x05\x04\x02\x1e\x00\x00\x04\x01v\x016"},
		{Record{Type: kv.List, Form: Keyed}, "\xff\x02\xf7\x03\x03key\x05\x04\x02\x1e\x01\x01\x04\x01s\x01v"},
		{Record{Type: kv.Set, Form: Keyed}, "\xff\x02\xf7\x03\x03key\x05\x04\x03\x1e\x01\x00\x02\x01v"},
		{Record{Type: kv.Set, Form: Patch}, "\xff\x02\xf7\x03\x03key\x05\x04\x03\x1e\x00\x01\x04\x01s\x01v"},
	} {
		rec := c.record
		rec.DB = 2
		rec.Key = []byte("key")
		rec.ExpireAt = 30
		if rec.Form == Plain {
			rec.Add([][]byte{[]byte("v")})
		} else {
			rec.AddKeyed([]byte("s"), [][]byte{[]byte("v")})
		}
		cmd, err := rec.ApplyCommand(4)
		if err != nil {
			t.Fatal(err)
		}
		formattest.Bytes(t, cmd.Append(nil), c.released)
	}
}
