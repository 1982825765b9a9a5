// Package textfile undoes what editors and shells add to the text files that
// people write: configuration, passwords and certificates.
package textfile

import (
	"bytes"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const bom = "\ufeff"

// Normalize returns text as UTF-8 with LF line ends and without byte order marks at
// the start of a line, where joining files leaves them. UTF-16 is recognized by its mark.
func Normalize(text []byte) []byte {
	text, _, _ = transform.Bytes(unicode.BOMOverride(transform.Nop), text) // It replaces what it cannot decode.
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	return bytes.ReplaceAll(bytes.TrimLeft(text, bom), []byte("\n"+bom), []byte("\n"))
}
