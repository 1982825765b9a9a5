package store

import (
	"os"
	"path/filepath"
	"slices"
)

// Badger makes these files for what we do not use: its own log and memtable, values
// outside the tables, how much of them is garbage, and encryption.
const (
	memtableSuffix  = ".mem"
	valueLogSuffix  = ".vlog"
	discardName     = "DISCARD"
	keyRegistryName = "KEYREGISTRY"
)

var unusedSuffixes = []string{memtableSuffix, valueLogSuffix, spareSuffix}

// removeUnused removes, before Badger opens a generation, its files that hold
// nothing of ours; Badger makes its own anew. So damage to them costs nothing. No
// table refers to a value log: verifyTables has made sure of it.
func removeUnused(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := e.Name()
		if name == discardName || name == keyRegistryName || slices.Contains(unusedSuffixes, filepath.Ext(name)) {
			if err := os.Remove(filepath.Join(dir, name)); err != nil {
				return err
			}
		}
	}
	return nil
}
