package archive

import (
	"fmt"

	"shardkv/internal/backup"
)

// refuseHalfRestored passes pages on to fn until one shows that a restore into the cluster is unfinished.
func refuseHalfRestored(fn pageFunc) pageFunc {
	inspect := func(rec backup.Record) error {
		if !rec.Deleted && backup.IsMarker(rec.DB, rec.Key) {
			return fmt.Errorf("a restore is unfinished: let `backup restore` end, or delete the key %.60q in database %d", rec.Key, rec.DB)
		}
		return nil
	}
	return func(page backup.Page, shards uint) error {
		if err := backup.EachRecord(page.Records, inspect); err != nil {
			return err
		}
		return fn(page, shards)
	}
}
