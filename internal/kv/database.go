package kv

import "shardkv/internal/version"

// The product names a database by a uint8. That equals the number which clients see for the first
// LowDatabases. FunctionDB follows, so the high databases are one above their numbers.
const (
	// Databases is the number of databases that clients can select, counted from 0.
	Databases = 255
	// LowDatabases is that number before cluster version 5.
	LowDatabases = 16
)

// FunctionDB is one more database, which clients can neither select nor flush. It holds the
// libraries of functions since cluster version 3, and idempotency records since version 8.
const FunctionDB = LowDatabases

// FunctionKey is the hash of the libraries. All other keys of FunctionDB are records; see Once.
const FunctionKey = "functions"

// DBOf returns the database that clients call n, which is below Databases.
func DBOf(n int) uint8 {
	if n >= LowDatabases {
		n++
	}
	return uint8(n)
}

// DBNumber returns what clients call a database other than FunctionDB.
func DBNumber(db uint8) int {
	if db > FunctionDB {
		return int(db) - 1
	}
	return int(db)
}

// DatabasesAt returns how many databases a cluster version has.
func DatabasesAt(v version.Cluster) int {
	switch {
	case v < version.Databases:
		return 1
	case v < version.HighDatabases:
		return LowDatabases
	}
	return Databases
}
