//lint:file-ignore ST1005 Clients get these errors in the words of Redis.

package function

import (
	"errors"
	"fmt"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/rdb"
	"shardkv/node/script"
)

// Dump is the reply to FUNCTION DUMP.
func (s *Set) Dump() kv.Reply {
	var sources []string
	for _, l := range s.sorted() {
		sources = append(sources, l.Source)
	}
	return kv.BulkReply(rdb.EncodeLibraries(sources))
}

// ReadDump returns the libraries in a payload of FUNCTION DUMP. It calls register for each.
func ReadDump(payload []byte, register func(*script.Library) error) (libraries []*script.Library, err error) {
	size := 0
	err = rdb.DecodeLibraries(payload, func(source string) error {
		size += len(source)
		if size > maxBytes || len(libraries) == maxLibraries {
			return errFull
		}
		l, err := script.NewLibrary(source)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(libraries, func(other *script.Library) bool { return other.Name == l.Name }) {
			return fmt.Errorf("ERR Library '%.*s' already exists", kv.MaxQuoted, l.Name)
		}
		libraries = append(libraries, l)
		return register(l)
	})
	switch {
	case errors.Is(err, rdb.ErrFooter):
		return nil, errors.New("ERR DUMP payload version or checksum are wrong")
	case errors.Is(err, rdb.ErrNoLibrary):
		return nil, errors.New("ERR given type is not a function")
	case errors.Is(err, rdb.ErrDamaged):
		return nil, errors.New("ERR Failed loading library payload")
	case errors.As(err, new(rdb.TooLarge)), errors.Is(err, rdb.ErrExpands):
		return nil, errFull
	case err != nil:
		return nil, err
	}
	return libraries, new(Set).checkNames(libraries)
}
