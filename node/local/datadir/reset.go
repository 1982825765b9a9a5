package datadir

import (
	"fmt"
	"os"

	"shardkv/internal/base/durable"
)

// memberFiles belong to a node's life in its cluster. Other files may be the operator's, and stay.
var memberFiles = []string{clusterFile, PeersFile, ConfigFile, recoveriesFile, UsersFile, EventsFile, BackupsFile, UnsentFile}

// reset gives the directory of a node that has left a new identity, unless it still has a replica.
// The identity is replaced last, so the next start repeats a reset that a crash has interrupted.
func (d *Dir) reset() error {
	gids, err := d.Replicas()
	if err != nil {
		return err
	}
	if len(gids) > 0 {
		return fmt.Errorf("%w: the node of data directory %s has left its cluster for good, but was not drained and still has replicas; use an empty directory", ErrConflict, d.dir)
	}
	for _, name := range memberFiles {
		if err := os.RemoveAll(d.Path(name)); err != nil {
			return err
		}
	}
	if err := durable.Sync(d.dir); err != nil {
		return err
	}
	return d.createSelf(d.self.Name)
}
