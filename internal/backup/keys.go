package backup

import (
	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// PathKeys restores whole keys in one transaction: KeysMode and records -> KeysAnswer.
const PathKeys = "/v1/restore/keys"

// MaxKeysBytes bounds a request to PathKeys. No transaction writes more.
const MaxKeysBytes = kv.MaxTxBytes

// KeysExtraSeconds returns how much longer than other requests one of some size to PathKeys may take.
// A key with millions of elements needs minutes, and many times that on a starved host.
// The transaction itself ends once it makes no progress.
func KeysExtraSeconds(bytes int64) int64 { return 120 * (min(max(bytes, 0), MaxKeysBytes) >> 20) }

// KeysMode begins a request to PathKeys.
type KeysMode struct {
	Replace bool // otherwise keys that exist are kept
	DryRun  bool // the transaction is discarded
}

// Append appends the encoding of m.
func (m KeysMode) Append(b []byte) []byte {
	return wire.AppendBool(wire.AppendBool(b, m.Replace), m.DryRun)
}

// decodedRecordBytes covers a Record and its share of the slices that hold it.
const decodedRecordBytes = 256

// KeysMemory returns how much memory the result of ReadKeys takes beside the request.
func KeysMemory(b []byte) (bytes int64) {
	r := wire.NewReader(b)
	readKeysMode(r)
	for r.Len() > 0 && r.Err() == nil {
		readRecord(r)
		bytes += decodedRecordBytes
	}
	return bytes
}

func readKeysMode(r *wire.Reader) KeysMode { return KeysMode{Replace: r.Bool(), DryRun: r.Bool()} }

// ReadKeys decodes a request to PathKeys, and returns the records of each key. They alias b.
func ReadKeys(b []byte) (mode KeysMode, keys [][]Record, err error) {
	r := wire.NewReader(b)
	mode = readKeysMode(r)
	var last Record
	for r.Len() > 0 && r.Err() == nil {
		rec := readRecord(r)
		switch {
		case rec.Deleted || rec.DB == kv.FunctionDB:
			r.Fail("a record is not the value of a key")
		case len(keys) > kv.MaxTxKeys:
			r.Fail("too many keys for one transaction")
		case rec.Offset == 0:
			keys = append(keys, []Record{rec})
		case rec.Name() == last.Name() && rec.Offset == last.Offset+int64(last.Count):
			keys[len(keys)-1] = append(keys[len(keys)-1], rec)
		default:
			r.Fail("a record does not continue the one before it")
		}
		last = rec
	}
	return mode, keys, r.Err()
}

// Outcome is what became of a key. Any value but these says why the key was left alone.
type Outcome string

// The outcomes that are no failure.
const (
	KeyCreated  Outcome = "created"
	KeyReplaced Outcome = "replaced"
	KeyKept     Outcome = "kept"
	KeyExpired  Outcome = "expired" // the saved value has expired; a live key of that name stays
)

// KeysAnswer is the answer of PathKeys. It has either Outcomes or TooLarge.
type KeysAnswer struct {
	Outcomes []Outcome `json:"outcomes,omitempty"` // in the order of the keys
	// Same has the indexes of the keys that equal their saved values, and Differ those that do not. Only
	// keys that were kept or, in a dry run, replaced are compared.
	Same   []int `json:"same,omitempty"`
	Differ []int `json:"differ,omitempty"`

	TooLarge string `json:"too_large,omitempty"` // the limit that the transaction passed; nothing was written
}

// FunctionsRequest is what PathFunctions takes.
type FunctionsRequest struct {
	KeysMode
	Records []byte // of the libraries
}

// FunctionsAnswer is the answer of PathFunctions. It names the libraries by what became of them.
type FunctionsAnswer struct {
	Created   []string `json:"created"`
	Replaced  []string `json:"replaced"`
	Kept      []string `json:"kept"` // although they differ
	Unchanged []string `json:"unchanged"`
}
