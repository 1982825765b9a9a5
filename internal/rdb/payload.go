package rdb

import (
	"encoding/binary"
	"errors"

	"shardkv/internal/kv"
)

// A payload ends with its version and a checksum.
const footerBytes = 2 + 8

// ErrNoLibrary is the error for a payload of libraries that holds something else.
var ErrNoLibrary = errors.New("the payload holds something other than libraries")

// ErrExpands is the error for a payload that decompresses to more than a command may hold, counting
// a stream's deleted entries like live ones. A visitor cannot bound that work, since it never sees
// those entries or a module's metadata.
var ErrExpands = errors.New("the payload expands to more than a command may hold")

func appendFooter(b []byte, version int) []byte {
	b = binary.LittleEndian.AppendUint16(b, uint16(version))
	return binary.LittleEndian.AppendUint64(b, checksum(0, b))
}

func openPayload(payload []byte, visit Visitor) *decoder {
	end := len(payload) - footerBytes
	if end < 0 {
		abortIf(ErrFooter)
	}
	footer := inputOf(payload[end:])
	version, sum := int(footer.unsigned(2)), footer.unsigned(8)
	if sum != 0 && sum != checksum(0, payload[:end+2]) { // 0 stands for none
		abortIf(ErrFooter)
	}
	body := inputOf(payload[:end])
	body.maxExpanded = kv.MaxTxBytes
	version, newer := nearestVersion(version, version >= versionValkey9)
	return &decoder{input: body, version: version, newer: newer, visit: visit}
}

// Decode visits the items in a payload of DUMP. With an error, the summary describes those so far.
func Decode(payload []byte, visit Visitor) (Summary, error) { return DecodeWithin(payload, nil, visit) }

// DecodeWithin is Decode that reserves its memory, which may be thousands of times the payload's size.
func DecodeWithin(payload []byte, reserve Reserver, visit Visitor) (s Summary, err error) {
	defer catch(&err)
	d := openPayload(payload, visit)
	defer func() { s = d.Summary }()
	d.reserve = reserve
	d.hold(min(d.left*lzfMaxMatch/3, 2*chunkBytes)) // for decompression
	encoding := d.byte()
	if encoding == recordKeyMetadata {
		d.skipKeyMetadata()
		encoding = d.byte()
	}
	d.value(encoding)
	require(d.Items > 0, "a collection is empty")
	require(d.left == 0, "data follows the value")
	return d.Summary, nil
}

// EncodeLibraries returns the payload of FUNCTION DUMP.
func EncodeLibraries(sources []string) []byte {
	var b []byte
	for _, source := range sources {
		b = appendString(append(b, recordLibrary), []byte(source))
	}
	return appendFooter(b, versionRedis70)
}

// DecodeLibraries visits the sources in a payload of FUNCTION DUMP.
func DecodeLibraries(payload []byte, visit func(source string) error) (err error) {
	defer catch(&err)
	d := openPayload(payload, func(item [][]byte) error { return visit(string(item[0])) })
	for d.left > 0 {
		if d.byte() != recordLibrary {
			return ErrNoLibrary
		}
		d.emit(d.element())
	}
	return nil
}
