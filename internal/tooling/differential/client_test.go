//go:build redis

package differential

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// server answers a pipeline with its replies in a form that can be compared.
type server func(...command) []string

// connect opens the two connections of a grammar.
func connect(t *testing.T, protocol int, network, addr1, addr2 string) server {
	first, second := dial(t, protocol, network, addr1), dial(t, protocol, network, addr2)
	return func(commands ...command) (replies []string) {
		for len(commands) > 0 { // one connection at a time, which keeps the order
			ask, n := first, 1
			for n < len(commands) && commands[n].second == commands[0].second {
				n++
			}
			if commands[0].second {
				ask = second
			}
			replies, commands = append(replies, ask(commands[:n]...)...), commands[n:]
		}
		return replies
	}
}

func dial(t *testing.T, protocol int, network, addr string) server {
	conn, err := net.Dial(network, addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	r := bufio.NewReader(conn)
	ask := func(commands ...command) (replies []string) {
		conn.SetDeadline(time.Now().Add(30 * time.Second))
		if _, err := conn.Write(encode(commands)); err != nil {
			t.Fatal(err)
		}
		for _, c := range commands {
			replies = append(replies, readReply(t, r, c))
		}
		return replies
	}
	ask(command{args: []string{"HELLO", strconv.Itoa(protocol)}})
	return ask
}

func encode(commands []command) (frame []byte) {
	for _, c := range commands {
		words := slices.Concat(c.prefix, c.args)
		frame = fmt.Appendf(frame, "*%d\r\n", len(words))
		for _, a := range words {
			frame = fmt.Appendf(frame, "$%d\r\n%s\r\n", len(a), a)
		}
	}
	return frame
}

func readReply(t *testing.T, r *bufio.Reader, c command) string {
	line, err := r.ReadString('\n')
	if err != nil {
		t.Fatalf("%.40q: %v", c.args, err)
	}
	kind, text := line[:1], strings.TrimSuffix(line[1:], "\r\n")
	switch n, _ := strconv.Atoi(text); {
	case kind == "-" || n < 0 && kind != ",":
		return kind + text
	case kind == "$" || kind == "=":
		data := make([]byte, n+2)
		if _, err := io.ReadFull(r, data); err != nil {
			t.Fatal(err)
		}
		text = strconv.Quote(string(data[:n]))
	case strings.Contains("*~>%", kind):
		items := make([]string, n)
		for i := range items {
			if i < len(c.inner) {
				items[i] = readReply(t, r, c.inner[i])
			} else if items[i] = readReply(t, r, c); kind == "%" {
				items[i] += " " + readReply(t, r, c)
			}
		}
		hideVolatile(items, c)
		if c.mode == "~" || c.inLua && kind != "*" {
			slices.Sort(items)
		}
		return fmt.Sprint(kind, items)
	}
	if c.mode == "?" || c.args[0] == "XINFO" && kind == ":" && len(text) == len("1700000000000") {
		return kind
	}
	return kind + text
}

var volatile = regexp.MustCompile(`^\$"(idle|inactive|radix-tree-\w+)"`)

// hideVolatile blanks the idle times of streams, and the size of Redis's tree.
func hideVolatile(items []string, c command) {
	if c.args[0] == "XPENDING" && len(items) == 4 && items[2][0] == ':' {
		items[2] = ""
	}
	for i := 0; c.args[0] == "XINFO" && i < len(items); i++ {
		if name := volatile.FindString(items[i]); name != "" && name == items[i] {
			items[i+1] = ""
		} else if name != "" {
			items[i] = name
		}
	}
}
