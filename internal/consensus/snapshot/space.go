package snapshot

import (
	"errors"
	"fmt"
)

// Reserve is what a snapshot leaves free on the disk, in bytes. With less the
// stores of the groups beside it may soon write nothing, deletes included: they need
// room to merge their tables.
const Reserve = 448 << 20

// ErrNoRoom means that a snapshot would use up the Reserve.
var ErrNoRoom = errors.New("no room for a snapshot")

// Room returns ErrNoRoom unless a snapshot may take so many more bytes.
func (s *Store) Room(bytes int64) error {
	n, _, err := s.c.Space(s.c.Dir)
	if err == nil && n-Reserve < bytes {
		err = fmt.Errorf("%w: %s has %d MiB free, %d MiB are needed", ErrNoRoom, s.c.Dir, n>>20, (bytes+Reserve)>>20)
	}
	s.noRoom.Store(errors.Is(err, ErrNoRoom))
	return err
}

// NoRoom reports whether the last call of Room returned ErrNoRoom.
func (s *Store) NoRoom() bool { return s.noRoom.Load() }
