package kv

import (
	"bytes"

	"shardkv/internal/version"
)

const (
	ifEqual    = "IFEQ"
	ifNotEqual = "IFNE"

	textCondition = "ERR Invalid condition. Use IFEQ or IFNE"
	textDelExType = "ERR Key should be of string type if conditions are specified"
)

// comparison is a condition on a key's value. The zero value always holds.
type comparison struct {
	option string // ifEqual or ifNotEqual
	value  []byte
}

func (c comparison) given() bool { return c.option != "" }

// parseComparison returns the zero value for any other option.
func parseComparison(option, value []byte) comparison {
	switch {
	case IsWord(option, ifEqual):
		return comparison{ifEqual, value}
	case IsWord(option, ifNotEqual):
		return comparison{ifNotEqual, value}
	}
	return comparison{}
}

// setComparison names the comparison of a SET, if it has one.
func setComparison(c Command) Option {
	o, _, _ := splitOptions(c.Op, c.Args[2:])
	if !o.compare.given() {
		return Option{}
	}
	return Option{o.compare.option, version.CompareOptions}
}

// compare says whether a comparison holds for a key that was looked up. A missing key equals no value.
func (x call) compare(key []byte, old Value, found bool, c comparison) (holds bool, refusal string) {
	switch {
	case !c.given():
		return true, ""
	case !found:
		return c.option == ifNotEqual, ""
	case !old.IsString():
		return false, TextWrongType
	}
	equal, refusal := x.equals(key, old, c.value)
	return equal == (c.option == ifEqual), refusal
}

// equals reads no more of a string than data has, so it needs no share of its entry's Budget.
func (x call) equals(key []byte, v Value, data []byte) (equal bool, refusal string) {
	if v.Type == String {
		return bytes.Equal(v.Data, data), ""
	}
	size := int64(len(data))
	if v.StringSize() != size {
		return false, ""
	}
	c := x.openString(key, v)
	for from := int64(0); from < size; from += bitWindow {
		to := min(from+bitWindow, size)
		if !bytes.Equal(c.ReadAt(from, to), data[from:to]) {
			return false, c.Stage.err
		}
	}
	return true, ""
}

func parseDelEx(c Command) (comparison, string) {
	if len(c.Args) == 1 {
		return comparison{}, ""
	}
	if len(c.Args) != 3 {
		return comparison{}, ArityText(c.Op.Spec())
	}
	parsed := parseComparison(c.Args[1], c.Args[2])
	if !parsed.given() {
		return comparison{}, textCondition
	}
	return parsed, ""
}

func (x call) delEx() (Reply, []Write) {
	c, text := parseDelEx(x.command())
	if text != "" {
		return ErrorReply(text), nil
	}
	return x.deleteIf(c, textDelExType)
}

func (x call) delIfEq() (Reply, []Write) {
	return x.deleteIf(comparison{ifEqual, x.Args[1]}, TextWrongType)
}

// deleteIf takes the error for a key that is no string, which Redis and Valkey word differently.
func (x call) deleteIf(c comparison, wrongType string) (Reply, []Write) {
	key := x.Args[0]
	old, found := x.lookup(key)
	holds, text := x.compare(key, old, found, c)
	switch {
	case text == TextWrongType:
		return ErrorReply(wrongType), nil
	case text != "":
		return ErrorReply(text), nil
	case !found || !holds:
		return IntReply(0), nil
	}
	return IntReply(1), x.remove(key)
}
