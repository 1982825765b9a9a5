package introspect

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"sync"
)

// Scripts can make up error codes. Those beyond maxErrorCodes share one line, as in Valkey.
const (
	maxErrorCodes = 128
	maxCodeBytes  = 31
	overflowCode  = "ERRORSTATS_OVERFLOW"
)

// errorStats counts error replies by their code. The zero value is ready.
type errorStats struct {
	mu     sync.Mutex
	counts map[string]int64
}

func (e *errorStats) add(text []byte) {
	code := errorCode(text)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.counts == nil {
		e.counts = make(map[string]int64)
	}
	if len(e.counts) >= maxErrorCodes && e.counts[code] == 0 && !slices.Contains(codes, code) {
		code = overflowCode
	}
	e.counts[code]++
}

// errorCode returns the first word of an error, without characters that would break a line of INFO.
func errorCode(text []byte) string {
	end := bytes.IndexByte(text, ' ')
	if end <= 0 || end > maxCodeBytes {
		return "ERR"
	}
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' || r == ':' || r == '#' {
			return '_'
		}
		return r
	}, string(text[:end]))
}

func (e *errorStats) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	clear(e.counts)
}

func (e *errorStats) section() Section {
	e.mu.Lock()
	defer e.mu.Unlock()
	section := Section{Name: "Errorstats"}
	for _, code := range slices.Sorted(maps.Keys(e.counts)) {
		section.Fields = append(section.Fields, Field{"errorstat_" + code, "count=" + number(e.counts[code])})
	}
	return section
}
