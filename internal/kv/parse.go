package kv

import (
	"fmt"
	"strconv"
	"strings"
)

// Refusal is why Parse does not accept a command.
type Refusal struct{ Text string } // the whole error reply, beginning with its code

func (r *Refusal) Error() string { return r.Text }

// Texts of refusals, as Redis 7 words them; limits of our own at the end.
const (
	TextSyntax    = "ERR syntax error"
	TextWrongType = "WRONGTYPE Operation against a key holding the wrong kind of value"
	TextNoKey     = "ERR no such key"
	TextPositive  = "ERR value is out of range, must be positive"
	TextNumKeys   = "ERR numkeys should be greater than 0"
	textNotInt    = "ERR value is not an integer or out of range"
	TextNotFloat  = "ERR value is not a valid float"
	TextOverflow  = "ERR increment or decrement would overflow"
	textDecrement = "ERR decrement would overflow"
	textNaN       = "ERR increment would produce NaN or Infinity"
	textOffset    = "ERR offset is out of range"
	textNXAlone   = "ERR NX and XX, GT or LT options at the same time are not compatible"
	textGTLT      = "ERR GT and LT options at the same time are not compatible"
)

var (
	textKeySize   = "ERR key exceeds maximum allowed size (" + strconv.Itoa(MaxKey) + " bytes)"
	TextValueSize = "ERR string exceeds maximum allowed size (" + strconv.Itoa(MaxValue) + " bytes)"
	textLongValue = "ERR string exceeds maximum allowed size (" + strconv.Itoa(MaxLongValue) + " bytes)"
	textTooMany   = "ERR too many keys in one command (at most " + strconv.Itoa(MaxKeys) + ")"
	textArgs      = "ERR too many arguments in one command (at most " + strconv.Itoa(maxStringArgs) + ")"
	textManyArgs  = "ERR too many arguments in one command (at most " + strconv.Itoa(MaxArgs) + ")"
	textCommand   = "ERR command exceeds maximum allowed size (" + strconv.Itoa(MaxCommand) + " bytes)"
	textTxKeys    = "ERR too many keys in one command (at most " + strconv.Itoa(MaxTxKeys) + ")"
	textTxArgs    = "ERR too many arguments in one command (at most " + strconv.Itoa(MaxTxArgs) + ")"
	TextTxCommand = "ERR command exceeds maximum allowed size (" + strconv.Itoa(MaxTxBytes) + " bytes)"
	TextReplySize = "ERR reply exceeds maximum allowed size (" + strconv.Itoa(MaxReply) + " bytes)"

	TextTxReplySize = "ERR reply exceeds maximum allowed size (" + strconv.Itoa(MaxTxReply) + " bytes)"
)

// Parse reads a command as a client sent it, the name first, and checks all
// that can be checked without the data: name, number of arguments, options,
// numbers, limits. An error is a *Refusal. The Command aliases args.
func Parse(args [][]byte) (Command, error) {
	if len(args) == 0 {
		return Command{}, &Refusal{"ERR empty command"}
	}
	op := Lookup(byName, args[0])
	if op == 0 {
		return Command{}, unknownCommand(args)
	}
	return op.Spec().Parse(args)
}

// Parse is the function Parse for a caller that has looked the name up.
func (s *Spec) Parse(args [][]byte) (Command, error) {
	c := Command{Op: s.Op, Args: args[1:]}
	if !s.fits(len(c.Args)) {
		return Command{}, &Refusal{ArityText(s)}
	}
	if s.Translate != nil {
		parser := c.Parser()
		c.Args = s.Translate(parser)
		if parser.Failed() {
			return Command{}, &Refusal{parser.err}
		}
	}
	if text := c.checkLimits(s); text != "" {
		return Command{}, &Refusal{text}
	}
	if text := c.check(); text != "" {
		return Command{}, &Refusal{text}
	}
	return c, nil
}

// ArityText is the error for a wrong number of arguments.
func ArityText(s *Spec) string { return "ERR wrong number of arguments for '" + s.Name + "' command" }

func tooManyText(s *Spec) string {
	if s.Run != nil {
		return textManyArgs
	}
	if s.Keys.Last > 0 {
		return textArgs
	}
	return textTooMany
}

// Limits of what an error quotes of its command, those of Redis.
const MaxQuoted = 128

func unknownCommand(args [][]byte) *Refusal {
	var rest strings.Builder
	for _, a := range args[1:] {
		if rest.Len() >= MaxQuoted {
			break
		}
		fmt.Fprintf(&rest, "'%.*s' ", MaxQuoted-rest.Len(), a)
	}
	return &Refusal{OneLine(fmt.Sprintf("ERR unknown command '%.*s', with args beginning with: %s", MaxQuoted, args[0], rest.String()))}
}

// OneLine keeps what a client sent from breaking the line of an error reply.
func OneLine(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '\r' || r == '\n' {
			return ' '
		}
		return r
	}, text)
}

func (c Command) checkLimits(s *Spec) string {
	size := 0
	for _, a := range c.Args {
		if size += len(a); s.Run != nil && len(a) > MaxLongValue && !c.isPacked() {
			return textLongValue
		}
	}
	if size > MaxTxBytes {
		return TextTxCommand
	}
	if s.value > 0 && len(c.Args[s.value]) > MaxString {
		return latest.String.Text
	}
	keys, step := c.keyArgs()
	if len(keys) > MaxTxKeys*step && s.merge == nil {
		return textTxKeys
	} else if len(c.Args) > MaxTxArgs {
		return textTxArgs
	}
	for i := 0; i < len(keys); i += step {
		if len(keys[i]) > MaxKey {
			return textKeySize
		}
		if step == 2 && len(keys[i+1]) > MaxString {
			return latest.String.Text
		}
	}
	return ""
}

// check refuses what no state of the data could accept.
func (c Command) check() string {
	if check := c.Op.Spec().check; check != nil {
		return check(c)
	}
	if c.Op.Spec().Run != nil {
		return c.dryRun()
	}
	return ""
}

// parses makes a check of the parser that a handler uses.
func parses[T any](parse func(Command) (T, string)) func(Command) string {
	return func(c Command) string {
		_, text := parse(c)
		return text
	}
}

// withinLatest makes a check of a parser that takes the limit of a value.
func withinLatest(parse func(Command, Limit) (int64, string)) func(Command) string {
	return parses(func(c Command) (int64, string) { return parse(c, latest.String) })
}

// operand makes a check of a parser for the argument behind the key.
func operand[T any](parse func([]byte) (T, string)) func(Command) string {
	return parses(func(c Command) (T, string) { return parse(c.Args[1]) })
}
