package backup

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"shardkv/internal/kv"
)

const (
	fieldExpiryPart = kv.TimedItemParts - 1 // of a hash's item, if its field expires
	maxFieldExpiry  = 1<<46 - 1             // the latest that HPEXPIREAT accepts; a load clamps later ones
)

// FieldExpiry returns when one of the record's items expires by itself, or 0.
func (rec *Record) FieldExpiry(item [][]byte) int64 {
	if rec.Type != kv.Hash || len(item) <= fieldExpiryPart {
		return 0
	}
	at, _ := strconv.ParseInt(string(item[fieldExpiryPart]), 10, 64) // a load refuses a malformed time
	return at
}

// LastExpiry returns when all items of a checked record have expired, or math.MaxInt64 for never.
func (rec *Record) LastExpiry() int64 {
	ofKey := cmp.Or(rec.ExpireAt, math.MaxInt64)
	if !rec.HasFieldTimes() {
		return ofKey
	}
	var ofFields int64
	items, _ := rec.DecodeItems()
	for _, item := range items {
		ofFields = max(ofFields, cmp.Or(rec.FieldExpiry(item), math.MaxInt64))
	}
	return min(ofKey, ofFields)
}

// HasFieldTimes says whether a checked record has a field that expires.
func (rec *Record) HasFieldTimes() bool {
	if rec.Type != kv.Hash {
		return false
	}
	if rec.Form != Plain {
		items, _ := rec.DecodeItems()
		return slices.ContainsFunc(items, func(item [][]byte) bool { return len(item) > kv.TimedItemParts })
	}
	parts := 0
	_ = rec.EachPart(func(int, []byte) { parts++ })
	return parts > rec.Count*fieldExpiryPart
}

// ExtendTTL adds so many ms to the expiry times of the key and its fields that lie after
// an instant. It does not write to the bytes that the record aliases.
func (rec *Record) ExtendTTL(after, ms int64) error {
	if rec.ExpireAt > after {
		rec.ExpireAt += min(ms, math.MaxInt64-rec.ExpireAt)
	}
	if rec.Type != kv.Hash {
		return nil
	}
	items, err := rec.DecodeItems()
	rec.Items, rec.Count = make([]byte, 0, len(rec.Items)), 0
	for _, item := range items {
		if at := rec.FieldExpiry(item); at > after {
			item[fieldExpiryPart] = strconv.AppendInt(nil, min(at+ms, maxFieldExpiry), 10)
		}
		rec.Add(item)
	}
	return err
}
