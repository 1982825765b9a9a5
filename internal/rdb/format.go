package rdb

import (
	"errors"
	"hash/crc64"
)

// Versions of the format.
const (
	versionChecksum = 5 // the first whose files have one
	versionRedis5   = 9
	versionRedis70  = 10
	versionRedis72  = 11
	versionRedis74  = 12
	versionRedis88  = 14
	versionValkey9  = 80 // it shares the numbers below only up to those of versionRedis72
)

// nearestVersion returns the version by whose rules a format is read, and whether the format is newer
// than that. New formats only add types and records, so one is readable until an unknown number occurs.
func nearestVersion(v int, valkey bool) (nearest int, newer bool) {
	if valkey {
		return versionValkey9, v > versionValkey9
	}
	return min(v, versionRedis88), v > versionRedis88
}

// The encodings of values.
const (
	stringPlain       = 0
	listPlain         = 1
	setPlain          = 2
	zsetText          = 3
	hashPlain         = 4
	zsetPlain         = 5
	moduleValue       = 7
	listZiplist       = 10
	setIntegers       = 11
	zsetZiplist       = 12
	hashZiplist       = 13
	listOfZiplists    = 14
	streamFirst       = 15
	hashListpack      = 16
	zsetListpack      = 17
	listOfListpacks   = 18
	streamCounters    = 19
	setListpack       = 20
	streamActiveTimes = 21
	hashValkeyTimes   = 22
	hashTimes         = 24
	hashListpackTimes = 25
	streamProducers   = 26
	streamReleased    = 27
	arrayValue        = 28
)

// retired names the encodings that no current server writes, and that shardkv does not read.
var retired = map[byte]string{
	6:   "a module's value of a Redis 4.0 release candidate",
	9:   "a hash in the zipmap encoding of Redis 2.4 or earlier",
	22:  "a hash with expiring fields of a Redis 7.4 release candidate",
	23:  "a hash with expiring fields of a Redis 7.4 release candidate",
	246: "a function of a Redis 7.0 release candidate",
}

// The records of a file beside its keys.
const (
	recordKeyMetadata = 243 // in Valkey's files, a slot that is being imported
	recordSlotSizes   = 244
	recordLibrary     = 245
	recordModule      = 247
	recordIdleTime    = 248
	recordFrequency   = 249
	recordProperty    = 250
	recordSizes       = 251
	recordExpiry      = 252
	recordExpirySecs  = 253
	recordDatabase    = 254
	recordEnd         = 255
)

// The first byte of a length, or of a string that has another form.
const (
	length14   = 0x40
	length32   = 0x80
	length64   = 0x81
	stringInt8 = 0xc0 // followed by those for 16 and 32 bits
	stringLZF  = 0xc3
)

var (
	// ErrFooter is the error for a payload that is too short or has a wrong checksum.
	ErrFooter = errors.New("the version or checksum is wrong")
	// ErrDamaged is wrapped by the errors for content that no server writes.
	ErrDamaged = errors.New("cut short or damaged")
)

// TooLarge is the error for a key that passes one of shardkv's limits.
type TooLarge string

func (e TooLarge) Error() string { return string(e) }

// Unreadable is the error for an encoding that shardkv does not know, so that nothing behind it can be read.
type Unreadable string

func (e Unreadable) Error() string { return string(e) }

var jones = crc64.MakeTable(0x95ac9329ac4bc9b5)

// checksum continues a CRC-64/Jones. Unlike Go, Redis inverts neither the start nor the result.
func checksum(sum uint64, p []byte) uint64 { return ^crc64.Update(^sum, jones, p) }
