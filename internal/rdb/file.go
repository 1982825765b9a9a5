package rdb

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"strconv"

	"bytes"
	"shardkv/internal/kv"
)

const (
	headerBytes = 9
	// transferMark is the number of hexadecimal digits with which a dump ends that was sent to a replica.
	transferMark = 40
)

var header = regexp.MustCompile(`^(REDIS|VALKEY)([0-9]+)$`)

// File is a dump of a whole server. It is safe for concurrent use.
type File struct {
	data    io.ReaderAt
	size    int64
	version int // see nearestVersion
	newer   bool
}

// Key is a key of a file, or a library of functions.
type Key struct {
	Summary
	DB       int
	Name     string // of a library, its source; cut off if it is too long
	Library  bool
	ExpireAt int64 // Unix ms; 0 = never
	Refusal  error // why shardkv cannot hold it

	file       *File
	encoding   byte
	start, end int64 // of its value in the file
}

// StoredBytes returns the size of the value in the file.
func (k *Key) StoredBytes() int64 { return k.end - k.start }

// Open reads the header.
func Open(data io.ReaderAt, size int64) (f *File, err error) {
	defer catch(&err)
	f = &File{data: data, size: size}
	match := header.FindSubmatch(f.read(0, min(size, headerBytes)))
	if match == nil || size < headerBytes {
		return nil, errors.New("not a dump of Redis or Valkey: name an RDB file, which may be gzipped")
	}
	version, _ := strconv.Atoi(string(match[2]))
	require(version > 0, "its version is 0")
	f.version, f.newer = nearestVersion(version, string(match[1]) == "VALKEY")
	return f, nil
}

func (f *File) read(offset, n int64) []byte {
	b := make([]byte, n)
	_, err := io.ReadFull(io.NewSectionReader(f.data, offset, n), b)
	require(err != io.EOF && err != io.ErrUnexpectedEOF, "the file has shrunk")
	abortIf(err)
	return b
}

func (f *File) section(start, end int64) *input {
	in := &input{left: uint64(end - start)}
	in.next = func() []byte { return f.read(end-int64(in.left), int64(min(in.left, chunkBytes))) }
	return in
}

// IsAppendOnlyBase says whether the file begins an append-only log, so that later writes are elsewhere.
func (f *File) IsAppendOnlyBase() (is bool, err error) {
	defer catch(&err)
	s := scanner{decoder: decoder{input: f.section(headerBytes, f.size)}}
	for !is && s.byte() == recordProperty {
		name := s.name("name", kv.MaxKey)
		value := s.name("value", kv.MaxKey)
		is = (name == "aof-base" || name == "aof-preamble") && value == "1"
	}
	return is, nil
}

// Visit visits the items of a key that Scan has found.
func (k *Key) Visit(visit Visitor) (err error) {
	defer catch(&err)
	f := k.file
	d := decoder{input: f.section(k.start, k.end), version: f.version, visit: visit}
	d.value(k.encoding)
	return nil
}

// Payload returns what DUMP would have answered for the key.
func (k *Key) Payload() (payload []byte, err error) {
	defer catch(&err)
	f := k.file
	payload = append(make([]byte, 0, 1+k.StoredBytes()+footerBytes), k.encoding)
	return appendFooter(append(payload, f.read(k.start, k.StoredBytes())...), f.version), nil
}

// scanner reads the records of a file.
type scanner struct {
	decoder
	file   *File
	next   Key    // what the records so far say about it
	sum    uint64 // of the chunks before the latest
	latest []byte
}

// Scan checks the whole file, and visits its keys and libraries on the way. They can be trusted
// only once it has returned, since the checksum comes last.
func (f *File) Scan(visit func(*Key) error) error {
	s := &scanner{decoder: decoder{input: f.section(0, f.size), version: f.version, newer: f.newer}, file: f}
	read := s.input.next
	s.input.next = func() []byte {
		s.sum = checksum(s.sum, s.latest)
		s.latest = read()
		return s.latest
	}
	err := s.run(visit)
	if errors.Is(err, ErrDamaged) {
		return fmt.Errorf("%w, at byte %d of %d: copy or save the file again", err, s.offset(), f.size)
	}
	if errors.As(err, new(Unreadable)) {
		return fmt.Errorf("%w: load it into its server, and import from there", err)
	}
	return err
}

func (s *scanner) offset() int64 { return s.file.size - int64(s.left) }

func (s *scanner) run(visit func(*Key) error) (err error) {
	defer catch(&err)
	s.skip(headerBytes)
	for kind := s.byte(); kind != recordEnd; kind = s.byte() {
		if k := s.record(kind); k != nil {
			abortIf(visit(k))
		}
	}
	if s.version >= versionChecksum {
		computed := checksum(s.sum, s.latest[:len(s.latest)-len(s.chunk)])
		stored := s.unsigned(8)
		require(stored == computed || stored == 0, "the checksum is wrong") // 0 stands for `rdbchecksum no`
	}
	return s.checkEnd()
}

func (s *scanner) checkEnd() error {
	rest := s.take(min(s.left, transferMark+1))
	if len(rest) > 0 && rest[0] == '*' {
		return errors.New("commands follow the dump, as in an append-only file: load it into its server, and import from there")
	}
	if _, err := hex.DecodeString(string(rest)); len(rest) == transferMark && err == nil {
		return nil
	}
	for len(rest) > 0 { // Some exports are padded to a whole block.
		require(len(bytes.TrimLeft(rest, "\x00")) == 0, "data follows the end")
		rest = s.take(min(s.left, chunkBytes))
	}
	return nil
}

// record returns nil unless it is a key or a library.
func (s *scanner) record(kind byte) *Key {
	s.Summary, s.refusal = Summary{}, nil
	switch kind {
	case recordDatabase:
		db := s.length()
		require(db <= math.MaxInt32, "a database's number is out of range")
		s.next.DB = int(db)
	case recordExpiry:
		s.next.ExpireAt = max(s.signed(8), 1)
	case recordExpirySecs:
		s.next.ExpireAt = max(s.signed(4)*1000, 1)
	case recordSizes:
		s.skipLengths(2)
	case recordSlotSizes:
		s.skipLengths(3)
	case recordProperty:
		s.skipString()
		s.skipString()
	case recordFrequency:
		s.skip(1)
	case recordIdleTime:
		s.length()
	case recordModule:
		s.length() // its id
		s.skipModuleData()
	case recordKeyMetadata:
		if s.version == versionValkey9 {
			abortIf(errors.New("it was saved while a slot was migrating: let the resharding end, and save it again"))
		}
		s.skipKeyMetadata()
	case recordLibrary:
		source := s.name("source", kv.MaxLongValue)
		return &Key{Library: true, Name: source, Refusal: s.refusal}
	default:
		if kind > arrayValue { // what follows it need not be a name
			s.unknown(kind)
		}
		return s.key(kind)
	}
	return nil
}

func (s *scanner) name(what string, limit uint64) string {
	content := s.openString()
	s.fits(what, content.left, limit)
	name := content.take(min(content.left, limit+1))
	content.skip(content.left)
	return string(name)
}

func (s *scanner) key(encoding byte) *Key {
	k := s.next
	s.next.ExpireAt = 0
	k.Name = s.name("name", kv.MaxKey)
	k.file = s.file
	k.encoding, k.start = encoding, s.offset()
	s.value(encoding)
	k.Summary, k.Refusal, k.end = s.Summary, s.refusal, s.offset()
	return &k
}
