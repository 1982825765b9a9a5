package datadir

import (
	"errors"
	"os"
	"slices"
)

// ErrImmovable says that a replica's directory cannot be quarantined.
var ErrImmovable = errors.New("the directory is a mount point or a symbolic link")

// If a rebuilt replica fails in turn, either copy may be the more complete one.
// So the first is kept, and the latest.
const firstCopy, latestCopy = ".quarantine", ".quarantine2"

// Quarantine moves the closed replica aside and returns where; the next Load
// creates a new one. It is one rename, so a crash leaves the files whole under
// either name, and renaming them back restores the old server with its log and vote.
func (r *Replica) Quarantine() (path string, err error) {
	if path = r.Path + firstCopy; !absent(path) {
		path = r.Path + latestCopy
	}
	if err := removeCopy(path); err != nil {
		return "", err
	}
	return path, r.rename(path)
}

// Quarantined lists the copies that Quarantine has made.
func (r *Replica) Quarantined() []string {
	return slices.DeleteFunc([]string{r.Path + firstCopy, r.Path + latestCopy}, absent)
}

// Purge deletes those copies. It may run beside any method but Quarantine.
func (r *Replica) Purge() error {
	return errors.Join(removeCopy(r.Path+latestCopy), removeCopy(r.Path+firstCopy))
}

func removeCopy(path string) error {
	if absent(path) {
		return nil
	}
	if err := removeID(path); err != nil {
		return err
	}
	return os.RemoveAll(path)
}
