package raftlog

import (
	"errors"
	"os"
)

// Probe overwrites a small file and syncs it as an append does, so that an idle disk can be timed.
func Probe(path string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString("written to time the disk\n")
	return errors.Join(err, datasync(f), f.Close())
}
