package shard

import (
	"bytes"
	"slices"
)

// Slots is the number of hash slots (Redis Cluster specification).
const Slots = 16384

// MaxShards is the largest number of shards of a cluster: one slot each.
const MaxShards = Slots

// ID is a shard number, 0 … shards-1.
type ID uint16

// GID names a group, 1 … 2^32-1. GID 0 means "no owner".
type GID uint32

// Slot returns the hash slot of a key, 0 … 16383: CRC16/XMODEM of the key, or
// of its first non-empty {tag}, modulo 16384 (Redis Cluster specification).
func Slot(key []byte) uint16 {
	if tag := hashTag(key); tag != nil {
		key = tag
	}
	return crc16(key) % Slots
}

// hashTag returns the text between a key's first braces, or nil if there is none.
func hashTag(key []byte) []byte {
	if open := bytes.IndexByte(key, '{'); open >= 0 {
		if n := bytes.IndexByte(key[open+1:], '}'); n > 0 {
			return key[open+1 : open+1+n]
		}
	}
	return nil
}

// Of returns the shard of a key in a cluster of that many shards and no Families; see Map.
func Of(key []byte, shards int) ID { return OfSlot(Slot(key), shards) }

// OfSlot returns the shard that a slot belongs to: slot × shards / 16384.
func OfSlot(slot uint16, shards int) ID { return ID(int(slot) * shards / Slots) }

// SlotRange returns the first and the last slot of a shard, both included.
func SlotRange(id ID, shards int) (first, last uint16) {
	// The smallest slot with slot*shards/Slots == id is ceil(id*Slots/shards).
	lo := (int(id)*Slots + shards - 1) / shards
	hi := ((int(id)+1)*Slots + shards - 1) / shards
	return uint16(lo), uint16(hi - 1)
}

// TagOf returns a hash tag, with its braces, that puts a key into a slot. Stored names have it, so it never changes.
func TagOf(slot uint16) [4]byte {
	for crc := slot; ; crc += Slots {
		// The checksum of two bytes takes 16 steps, each of which can be undone.
		text := crc
		for range 16 {
			if text&1 != 0 {
				text = (text^0x1021)>>1 | 0x8000
			} else {
				text >>= 1
			}
		}
		tag := [4]byte{'{', byte(text >> 8), byte(text), '}'}
		if tag[1] != '}' && tag[2] != '}' {
			return tag
		}
	}
}

// crc16 is CRC-16/XMODEM: polynomial 0x1021, initial value 0, not reflected.
func crc16(p []byte) uint16 {
	var crc uint16
	for _, c := range p {
		crc = crc<<8 ^ crcTable[byte(crc>>8)^c]
	}
	return crc
}

var crcTable = func() (t [256]uint16) {
	for i := range t {
		crc := uint16(i) << 8
		for range 8 {
			if crc&0x8000 != 0 {
				crc = crc<<1 ^ 0x1021
			} else {
				crc <<= 1
			}
		}
		t[i] = crc
	}
	return t
}()

// SpansSlots says whether keys are in several of Redis's slots.
func SpansSlots(keys [][]byte) bool {
	return slices.ContainsFunc(keys, func(key []byte) bool { return Slot(key) != Slot(keys[0]) })
}
