//go:build chaos

package chaos

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// overload is one kind of load: many clients that each repeat a request.
type overload struct {
	name    string
	clients int
	send    func(client int) [][]string // the commands of a request
	writes  bool                        // a request may end in doubt
	deaf    bool                        // the clients send it once, and never read

	distinct int    // requests that the clients share, if not one each
	enough   int    // if set, the clients hang up once so many requests have reached the goal
	refusal  string // the goal, if it is not success
}

func (o overload) goal() string { return cmp.Or(o.refusal, "done") }

func (o overload) length() time.Duration {
	if o.enough > 0 && !o.deaf {
		return 5 * time.Minute
	}
	return overloadTime
}

var (
	value50KB = strings.Repeat("v", 50_000)
	value1MB  = strings.Repeat("v", 1_000_000)
)

func same(commands ...[]string) func(int) [][]string {
	return func(int) [][]string { return commands }
}

func times(n int, command ...string) [][]string { return slices.Repeat([][]string{command}, n) }

func multi(commands ...[]string) [][]string {
	return slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})
}

func overloads() []overload {
	set := func(client, i int) []string { return []string{"SET", fmt.Sprintf("own:%d:%d", client%32, i), value1MB} }
	return []overload{
		{name: "transactions with large replies", clients: 200, send: same(multi(times(100, "HGETALL", "heavy")...)...)},
		{name: "many fields", clients: 200, send: same([]string{"HGETALL", "wide"})},
		{name: "large transactions", clients: 200, writes: true, send: func(c int) [][]string { return multi(set(c, 0), set(c, 1), set(c, 2), set(c, 3)) }},
		{name: "large values", clients: 192, writes: true, send: func(c int) [][]string { return [][]string{set(c, 0), {"GET", "large"}} }},
		{name: "large replies behind small ones", clients: 50, send: same(slices.Concat(times(64, "GET", "none"), times(100, "GET", "large"))...)},
		{name: "MGET", clients: 200, send: same(append([]string{"MGET"}, slices.Repeat([]string{"large"}, 40)...))},
		{name: "repeated members", clients: 200, send: same([]string{"HRANDFIELD", "small", "-400000"})},
		{name: "scripts", clients: 200, send: same([]string{"EVAL", "local t = {} for i = 1, 40 do t[i] = redis.call('HGETALL', KEYS[1]) end return t", "1", "heavy"})},
		{name: "scripts that compute", clients: 300, send: same([]string{"EVAL", "local x = 0 for i = 1, 50000 do x = x + i end", "0"})},
		{name: "compressed payloads", clients: 200, writes: true, send: restoreCompressed},
		{name: "slow writes", clients: 1, writes: true, send: same(times(60, "LINSERT", "long", "BEFORE", "none", "x")...)},
		{name: "slow transactions", clients: 2, deaf: true, send: same(multi(times(20_000, "LPOS", "long", "none")...)...)},
		{name: "clients that never read", clients: 200, deaf: true, send: same(slices.Concat(multi(times(100, "HGETALL", "heavy")...), times(100, "GET", "large"))...)},
		{name: "transactions that never end", clients: 400, deaf: true, send: same(append([][]string{{"MULTI"}}, times(15, "SET", "never", value1MB)...)...)},
		{name: "subscribers that never read", clients: 200, deaf: true, send: func(c int) [][]string {
			if c%10 < 2 {
				return times(100, "PUBLISH", "news", value1MB)
			}
			return [][]string{{"SUBSCRIBE", "news"}}
		}},
	}
}

// restoreCompressed sends payloads of about 15 KB, alone and in MULTI: a string of 1 MB, or a stream
// whose entry has 290,401 empty fields.
func restoreCompressed(client int) [][]string {
	const matches, fields = 2200, 1 + 132*2200
	const empty, zero, one, two = "\x80\x01", "\x00\x01", "\x01\x01", "\x02\x01" // elements of a listpack
	little := func(n uint32) string { return string(binary.LittleEndian.AppendUint32(nil, n)) }
	length := func(n int) string { return string(binary.BigEndian.AppendUint32([]byte{0x80}, uint32(n))) }
	integer := func(n uint32) string { return "\xf3" + little(n) + "\x05" }
	literal := func(s string) string { return string(rune(len(s)-1)) + s }
	repeat := func(n int) string { return strings.Repeat("\xe0\xff\x01", n) } // the last two bytes, 132 × n times
	compressed := func(lzf string, size int) string { return "\xc3" + length(len(lzf)) + length(size) + lzf }

	body := "\x00" + compressed(literal("vv")+repeat(3700), 2+264*3700)
	if client%8 < 4 {
		const size = 31 + 4*fields
		node := literal(little(size)+"\xff\xff"+one+zero+integer(fields)+empty) + repeat(matches) +
			literal(zero+two+one+zero+empty) + repeat(matches) + literal(integer(fields+3)+"\xff")
		body = "\x0f\x01\x10" + strings.Repeat("\x00", 16) + compressed(node, size) + "\x01\x01\x00\x00"
	}
	footer := "\x09" + strings.Repeat("\x00", 9) // without a checksum
	restore := []string{"RESTORE", fmt.Sprint("restored:", client), "0", body + footer, "REPLACE"}
	if client%4 < 2 {
		return multi(restore)
	}
	return [][]string{restore}
}

// request is commands in RESP. Long values are shared, so that the test itself takes little memory.
type request struct {
	pieces  []string
	replies int
}

func encodeRequest(commands [][]string) request {
	r := request{replies: len(commands)}
	var text strings.Builder
	for _, args := range commands {
		fmt.Fprintf(&text, "*%d\r\n", len(args))
		for _, arg := range args {
			if fmt.Fprintf(&text, "$%d\r\n", len(arg)); len(arg) > 1000 {
				r.pieces = append(r.pieces, text.String(), arg)
				text.Reset()
			} else {
				text.WriteString(arg)
			}
			text.WriteString("\r\n")
		}
	}
	r.pieces = append(r.pieces, text.String())
	return r
}

// send ignores errors, since the node may close the connection.
func (r request) send(conn io.Writer) {
	w := bufio.NewWriterSize(conn, 64<<10)
	for _, piece := range r.pieces {
		w.WriteString(piece)
	}
	w.Flush()
}

func fillForOverload(t testing.TB, n *harness.Node) {
	c := &harness.Client{Addr: n.Client}
	defer c.Close()
	do := func(args ...string) {
		_, _, err := c.Retry(formBound, args...)
		must(t, err)
	}
	do("SET", "large", value1MB)
	do("HSET", "small", "f", "v")
	for i := range 10 {
		do("HSET", "heavy", strconv.Itoa(i), value50KB)
	}
	for i := range 13 {
		args := []string{"HSET", "wide"}
		for j := range 10_000 {
			args = append(args, "f"+strconv.Itoa(i*10_000+j), "v")
		}
		do(args...)
	}
	for range 20 {
		do(append([]string{"RPUSH", "long"}, slices.Repeat([]string{"x"}, 50_000)...)...)
	}
}
