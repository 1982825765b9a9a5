package backup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"strconv"
	"strings"

	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// A record ends with the item that reaches one of these limits.
const (
	recordBytes = 256 << 10
	recordItems = 1024
)

// maxRecordItems is the bytes of a record that ends with the longest field and value, and some more.
const maxRecordItems = recordBytes + kv.MaxValue + kv.MaxLongRow

// deletedName takes the place of the type in the record of a deleted key.
const deletedName = "deleted"

// continuedPrefix precedes the name of the type in a record that has EarlierExpiry.
const continuedPrefix = "continued "

// Form says how the items of a record make up a value. It precedes the name of the type.
type Form string

// Only restore points have other forms than Plain, since format 5.
const (
	Plain Form = ""
	// In a Keyed record each item begins with a sort key. These ascend throughout a key's records.
	// A sort key alone stands for no item.
	Keyed Form = "keyed "
	// A Patch is like Keyed, but has only the items that differ from the previous point.
	Patch Form = "patch "
)

// Record is one piece of a key's value.
type Record struct {
	DB       uint8
	Key      []byte
	Type     kv.Type
	Form     Form
	ExpireAt int64  // ms since the Unix epoch; 0 = never
	Offset   int64  // items of the key in earlier records
	Count    int    // items in this one
	Items    []byte // encoded

	// Deleted says that a key of an earlier restore point is gone. Only DB and Key are set then.
	Deleted bool

	// EarlierExpiry is when all fields in the earlier records of a hash have expired. It is
	// optional, and only in requests to PathLoad.
	EarlierExpiry int64
}

// Add appends an item of kv.DumpFrom and says whether there is room for another.
func (rec *Record) Add(item [][]byte) bool {
	rec.Items = binary.AppendUvarint(rec.Items, uint64(len(item)))
	for _, part := range item {
		rec.Items = wire.AppendBytes(rec.Items, part)
	}
	rec.Count++
	return rec.Count < recordItems && len(rec.Items) < recordBytes
}

// AddKeyed is Add for a record that is not Plain. The item may be nil.
func (rec *Record) AddKeyed(sortKey []byte, item [][]byte) bool {
	parts := append(make([][]byte, 0, 8), sortKey)
	return rec.Add(append(parts, item...))
}

// Next empties the record for the items that follow. It reuses their memory.
func (rec *Record) Next() {
	rec.Offset += int64(rec.Count)
	rec.Count = 0
	rec.Items = rec.Items[:0]
}

// Name returns the database and the key.
func (rec *Record) Name() kv.Key { return kv.Key{DB: rec.DB, Name: string(rec.Key)} }

// BeginsKey says whether rec is the first record of a client's key.
func (rec *Record) BeginsKey() bool {
	return rec.Offset == 0 && rec.DB != kv.FunctionDB && !rec.Deleted
}

// IsOnce says whether the key is a record of ONCE. Only restore points have those, since format 7.
func (rec *Record) IsOnce() bool { return kv.IsRecord(rec.DB, rec.Key) }

// Append appends the encoding of rec.
func (rec *Record) Append(b []byte) []byte {
	b = wire.AppendBytes(binary.AppendUvarint(b, uint64(rec.DB)), rec.Key)
	name := string(rec.Form) + rec.Type.Name()
	if rec.Deleted {
		name = deletedName
	}
	if rec.EarlierExpiry != 0 {
		b = wire.AppendUvarints(wire.AppendString(b, continuedPrefix+name), uint64(rec.EarlierExpiry))
	} else {
		b = wire.AppendString(b, name)
	}
	b = wire.AppendUvarints(b, uint64(rec.ExpireAt), uint64(rec.Offset), uint64(rec.Count))
	return wire.AppendBytes(b, rec.Items)
}

// EachRecord calls fn for the records in data, which they alias, until the first error.
func EachRecord(data []byte, fn func(Record) error) error {
	for r := wire.NewReader(data); r.Len() > 0; {
		rec := readRecord(r)
		if err := r.Err(); err != nil {
			return err
		}
		if err := fn(rec); err != nil {
			return err
		}
	}
	return nil
}

// CountKeys checks records and returns how many keys begin in them.
func CountKeys(data []byte) (keys int64, err error) {
	err = EachRecord(data, func(rec Record) error {
		if rec.BeginsKey() {
			keys++
		}
		return rec.EachPart(func(int, []byte) {})
	})
	return keys, err
}

// Features says what some records have that needs a later backup format than the first.
type Features struct{ Functions, FieldTimes, HighDatabases, SortKeys, Once bool }

// Add notes what a checked record has.
func (f *Features) Add(rec Record) {
	f.Functions = f.Functions || rec.DB == kv.FunctionDB && !rec.Deleted && !rec.IsOnce()
	f.Once = f.Once || rec.IsOnce()
	f.FieldTimes = f.FieldTimes || rec.HasFieldTimes()
	f.HighDatabases = f.HighDatabases || rec.DB > kv.FunctionDB
	f.SortKeys = f.SortKeys || rec.Form != Plain
}

func readRecord(r *wire.Reader) Record {
	rec := Record{DB: uint8(r.Int(math.MaxUint8)), Key: r.Bytes()}
	name, known := r.Bytes(), false
	if rest, continued := bytes.CutPrefix(name, []byte(continuedPrefix)); continued {
		name = rest
		rec.EarlierExpiry = int64(r.Int(math.MaxInt))
	}
	for _, form := range [...]Form{Keyed, Patch} {
		if strings.HasPrefix(string(name), string(form)) {
			rec.Form = form
		}
	}
	rec.Type, known = kv.ParseType(string(name[len(rec.Form):]))
	rec.Deleted = string(name) == deletedName
	if !known && !rec.Deleted {
		r.Fail("type %.20q needs a newer release", name)
	}
	rec.ExpireAt, rec.Offset = int64(r.Int(math.MaxInt)), int64(r.Int(math.MaxInt))
	rec.Count, rec.Items = r.Int(recordItems), r.Bytes()
	if rec.Deleted && (rec.Offset != 0 || rec.Count != 0) {
		r.Fail("a deleted key has items")
	}
	if rec.Count == 0 && !rec.Deleted || len(rec.Key) > kv.MaxKey || len(rec.Items) > maxRecordItems {
		r.Fail("a record is empty or too large")
	}
	return rec
}

// EachPart calls fn for each string of each item.
func (rec *Record) EachPart(fn func(item int, part []byte)) error {
	r := wire.NewReader(rec.Items)
	for item := range rec.Count {
		parts := r.Count(1)
		if parts == 0 && rec.Form != Plain {
			r.Fail("an item has no sort key")
		}
		for range parts {
			fn(item, r.Bytes())
		}
	}
	return r.Close()
}

// DecodeItems returns the strings of each item. They alias the record.
func (rec *Record) DecodeItems() ([][][]byte, error) {
	items := make([][][]byte, rec.Count)
	err := rec.EachPart(func(i int, part []byte) { items[i] = append(items[i], part) })
	return items, err
}

// Command returns the write that stores the record once the key's earlier records are
// stored. Repeating it at any later time changes nothing.
func (rec *Record) Command() (kv.Command, error) {
	if rec.Type == kv.String && rec.Count == 1 && rec.Form == Plain {
		items, err := rec.DecodeItems()
		if err == nil && len(items[0]) == 1 {
			return rec.set(items[0][0])
		}
	}
	return rec.LoadCommand(false)
}

// LoadCommand returns the load of the record. With replace it first clears the key, whatever its type.
func (rec *Record) LoadCommand(replace bool) (kv.Command, error) {
	if rec.Deleted {
		return kv.Command{}, errors.New("the record of a deleted key cannot be loaded")
	}
	if rec.Form != Plain {
		return kv.Command{}, errors.New("a record with sort keys cannot be loaded")
	}
	items, err := rec.DecodeItems()
	if rec.Type == kv.List {
		for i := range items {
			items[i] = append(items[i], strconv.AppendInt(nil, rec.Offset+int64(i), 10))
		}
	}
	return kv.LoadCommand(rec.DB, rec.Key, rec.Type, rec.ExpireAt, replace, items), err
}

// set stores a string by SET, which replicas apply much faster than a load.
func (rec *Record) set(value []byte) (kv.Command, error) {
	args := [][]byte{[]byte("SET"), rec.Key, value}
	if rec.ExpireAt != 0 {
		args = append(args, []byte("PXAT"), strconv.AppendInt(nil, rec.ExpireAt, 10))
	}
	cmd, err := kv.Parse(args)
	cmd.DB = rec.DB
	return cmd, err
}
