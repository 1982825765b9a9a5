package store

import (
	"os"
	"path/filepath"
)

// Badger makes these files for what we do not use: its own log and memtable, values
// outside the tables, how much of them is garbage, and encryption.
const (
	memtableSuffix  = ".mem"
	valueLogSuffix  = ".vlog"
	discardName     = "DISCARD"
	keyRegistryName = "KEYREGISTRY"
)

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
		if ext := filepath.Ext(name); name == discardName || name == keyRegistryName || ext == valueLogSuffix || ext == memtableSuffix || ext == spareSuffix {
			if err := os.Remove(filepath.Join(dir, name)); err != nil {
				return err
			}
		}
	}
	return nil
}
