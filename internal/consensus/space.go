package consensus

import (
	"errors"
	"fmt"

	"shardkv/internal/durable"
)

// snapshotReserve is what a snapshot leaves free on the disk, in bytes. With less the
// stores of the groups beside it may soon write nothing, deletes included: they need
// room to merge their tables.
const snapshotReserve = 448 << 20

var errNoRoom = errors.New("no room for a snapshot")

// room returns errNoRoom if a snapshot may not take so many bytes more.
func (c Config) room(bytes int64) error {
	free := freeSpace
	if c.hooks.free != nil {
		free = c.hooks.free
	}
	n, err := free(c.Dir)
	if err == nil && n-snapshotReserve < bytes {
		err = fmt.Errorf("%w: %s has %d MiB free, %d MiB are needed", errNoRoom, c.Dir, n>>20, (bytes+snapshotReserve)>>20)
	}
	return err
}

// freeSpace returns the bytes of the file system that this process may use.
func freeSpace(dir string) (int64, error) {
	free, _, err := durable.Space(dir)
	return free, err
}
