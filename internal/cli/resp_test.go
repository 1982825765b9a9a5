package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
)

// Whatever a server answers, the command alone is sent, and once, and the result is a reply or one clear error.
func TestExchange(t *testing.T) {
	for answer, want := range map[string]string{
		"+OK\r\n":            `"OK" 0`,
		":5\r\n":             "nil 5",
		"$3\r\nabc\r\n":      `"abc" 0`,
		"$0\r\n\r\n":         `"" 0`,
		"$-1\r\n":            "nil 0",
		"-ERR no\r\n":        "ERR no",
		"-TRYAGAIN soon\r\n": "TRYAGAIN soon",
		"":                   "EOF",
		"$8388609\r\n":       "EOF",
		"%9\r\n":             errReply.Error(),
		"*1\r\n:1\r\n":       errReply.Error(),
		"\r\n":               errReply.Error(),
		":x\r\n":             errReply.Error(),
		"$999999999999\r\n":  errReply.Error(),
		"*999999999999\r\n":  errReply.Error(),
	} {
		client, server := net.Pipe()
		received := make(chan int)
		go func() { received <- answerAll(server, answer) }()
		got := describeReply(credentials{}.exchange(t.Context(), client, []string{"APPEND", "k", "v"}))
		client.Close()
		if count := <-received; got != want || count != 1 {
			t.Errorf("%q: got %s after %d commands, want %s after 1", answer, got, count, want)
		}
	}
}

// answerAll answers each command and counts them. After an answer that is cut short it hangs up.
func answerAll(conn net.Conn, answer string) (count int) {
	defer conn.Close()
	commands := bufio.NewReader(conn)
	for {
		if _, err := readCommand(commands); err != nil {
			return count
		}
		count++
		io.WriteString(conn, answer)
		if answer == "" || answer == "$8388609\r\n" {
			return count
		}
	}
}

func describeReply(r reply, err error) string {
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "EOF"
	case err != nil:
		return err.Error()
	case r.data == nil:
		return fmt.Sprint("nil ", r.num)
	}
	return fmt.Sprintf("%q %d", r.data, r.num)
}
