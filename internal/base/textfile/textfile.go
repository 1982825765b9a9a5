// Package textfile undoes what editors and shells add to the text files that
// people write: configuration, passwords and certificates.
package textfile

import (
	"bytes"
	"encoding/binary"
	"unicode/utf16"
)

const bom = "\ufeff"

// Normalize returns text as UTF-8 with LF line ends and without byte order marks at
// the start of a line, where joining files leaves them. UTF-16 is recognized by its mark.
func Normalize(text []byte) []byte {
	text = bytes.ReplaceAll(fromUTF16(text), []byte("\r\n"), []byte("\n"))
	text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	return bytes.ReplaceAll(bytes.TrimLeft(text, bom), []byte("\n"+bom), []byte("\n"))
}

func fromUTF16(text []byte) []byte {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if len(text) < 2 || len(text)%2 != 0 || order.Uint16(text) != 0xfeff {
			continue
		}
		units := make([]uint16, len(text)/2)
		for i := range units {
			units[i] = order.Uint16(text[2*i:])
		}
		return []byte(string(utf16.Decode(units)))
	}
	return text
}
