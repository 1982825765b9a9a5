package rediscopy

import (
	"bufio"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
)

// spool holds the writes of one collection in a temporary file. It is safe for concurrent use.
type spool struct {
	mu      sync.Mutex
	file    *os.File
	encoder *gob.Encoder
}

func spoolError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: set TMPDIR to a folder with room for the largest key", err)
}

func (s *spool) add(commands ...command) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return spoolError(s.encoder.Encode(commands))
}

// replaceCollection reads all of a collection before it deletes the earlier copy, which therefore
// stays if the source fails or the collection changes meanwhile.
func (c copier) replaceCollection(ctx context.Context, k *key) (expireAt int64, err error) {
	file, err := temporary(func(io.Writer) error { return nil })
	if err != nil {
		return 0, err
	}
	defer file.Close()
	reader := c
	reader.spool = &spool{file: file, encoder: gob.NewEncoder(file)}
	expireAt, err = reader.copyElements(ctx, k)
	if err == nil {
		err = c.clear(ctx, k)
	}
	if err == nil {
		err = c.replay(ctx, reader.spool)
	}
	if err != nil || k.kind != "list" {
		return expireAt, err
	}
	length, err := c.dst.do(ctx, "llen", k.name).Int64()
	if err == nil && length != k.written.added { // the cluster client resends after a lost connection
		err = errChanged
	}
	return expireAt, err
}

func (c copier) replay(ctx context.Context, s *spool) error {
	if _, err := s.file.Seek(0, io.SeekStart); err != nil {
		return spoolError(err)
	}
	decoder := gob.NewDecoder(bufio.NewReader(s.file))
	for {
		var commands []command
		err := decoder.Decode(&commands)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return spoolError(err)
		}
		err = c.write(ctx, commands)
		if err != nil && !(commands[0][0] == "hpexpireat" && c.dst.server.lacksFieldTimes(err)) {
			return err
		}
	}
}
