package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

const maxMoves = 5 // redirections followed for one command

// reply is an answer of the Redis protocol: an integer, a string or nothing.
type reply struct {
	data []byte // nil = nil reply
	num  int64
}

var (
	errReply      = errors.New("not an answer of the Redis protocol")
	errUnanswered = errors.New("a write may have been done")
)

// errorKind returns the first word of an error reply, and "" for any other error.
func errorKind(err error) string {
	var refusal redis.Error
	if !errors.As(err, &refusal) {
		return ""
	}
	kind, _, _ := strings.Cut(refusal.Error(), " ")
	return kind
}

// ask sends one command to the node's client address, or to where that one
// sends us, and returns the reply.
func (c credentials) ask(ctx context.Context, addr string, secure bool, within time.Duration, args ...string) (reply, error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	for range maxMoves {
		r, err := c.askOnce(ctx, addr, secure, args)
		if errorKind(err) != "MOVED" {
			return r, explain(err, addr)
		}
		to, ok := movedTo(err.Error())
		if !ok {
			return reply{}, fmt.Errorf("%s answered %q", addr, clip(err.Error()))
		}
		addr = to
	}
	return reply{}, fmt.Errorf("the key was not found where its nodes say it is: try again")
}

// movedTo returns the address in "MOVED slot host:port", where that of IPv6 has no
// brackets.
func movedTo(text string) (addr string, ok bool) {
	fields := strings.Fields(text)
	if len(fields) != 3 {
		return "", false
	}
	host, port, found := strings.CutLast(fields[2], ":")
	if !found {
		return "", false
	}
	return net.JoinHostPort(host, port), true
}

func (c credentials) askOnce(ctx context.Context, addr string, secure bool, args []string) (reply, error) {
	conn, err := c.dial(ctx, addr, secure)
	if err != nil {
		return reply{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	answer, err := c.exchange(ctx, conn, args)
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	return answer, err
}

// exchange logs in and sends one command. It waits until conn is closed.
func (c credentials) exchange(ctx context.Context, conn net.Conn, args []string) (reply, error) {
	client := redis.NewClient(&redis.Options{
		Dialer:          func(context.Context, string, string) (net.Conn, error) { return &boundedConn{Conn: conn}, nil },
		MaxRetries:      -1, // a second APPEND would take effect too
		Protocol:        2,
		ReadTimeout:     -1,
		WriteTimeout:    -1,
		DisableIdentity: true,
	})
	defer client.Close()
	client.AddHook(skipHello{})
	if c.password != "" { // with the user's name it is accepted where none is wanted, too
		_, err := decodeReply(client.Do(ctx, "AUTH", cmp.Or(c.user, "default"), c.currentPassword()).Result())
		if err != nil {
			return reply{}, err
		}
	}
	words := make([]any, len(args))
	for i, arg := range args {
		words[i] = arg
	}
	return decodeReply(client.Do(ctx, words...).Result())
}

// skipHello keeps go-redis from sending HELLO. It ignores an error in reply to that, and would
// so hide why a node refuses the connection.
type skipHello struct{}

func (skipHello) DialHook(next redis.DialHook) redis.DialHook { return next }

func (skipHello) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (skipHello) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if cmd.Name() == "hello" {
			return nil
		}
		return next(ctx, cmd)
	}
}

// decodeReply converts a result of go-redis. The commands here have no other replies
// than an error, an integer, a string or nil.
func decodeReply(value any, err error) (reply, error) {
	switch {
	case errors.Is(err, redis.Nil):
		return reply{}, nil
	case errorKind(err) != "", errors.As(err, new(net.Error)), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return reply{}, err
	case err != nil:
		return reply{}, errReply
	}
	switch value := value.(type) {
	case string:
		return reply{data: []byte(value)}, nil
	case int64:
		return reply{num: value}, nil
	}
	return reply{}, errReply
}

// boundedConn fails a reply of another type, or with a length far above maxValue, because
// go-redis allocates up to 32 MiB for what a reply only announces.
type boundedConn struct {
	net.Conn
	atReply bool // the next byte is the first of a reply
}

var unexpectedReply = regexp.MustCompile(`^([^-+:$]|\$\d{9})`)

func (c *boundedConn) Write(p []byte) (int, error) {
	c.atReply = true
	return c.Conn.Write(p)
}

func (c *boundedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.atReply && unexpectedReply.Match(p[:n]) {
		return 0, errReply
	}
	c.atReply = false
	return n, err
}

// explain adds what to do to errors that say it not themselves.
func explain(err error, addr string) error {
	if why := explainTLS(err, addr); why != nil {
		return why
	}
	var op *net.OpError
	switch {
	case err == nil:
		return nil
	case errorKind(err) == "NOAUTH":
		return errors.New("the cluster asks for a password: set SHARDKV_PASSWORD")
	case errorKind(err) != "":
		return err
	case errors.Is(err, context.Canceled):
		return errors.New("interrupted; a write may have been done")
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s did not answer in time; %w", addr, errUnanswered)
	case errors.As(err, &op) && op.Op == "dial":
		return fmt.Errorf("the node's client address %s cannot be reached: %w; try another node with --addr", addr, op.Err)
	default:
		return fmt.Errorf("the connection to %s was lost (%w); %w", addr, err, errUnanswered)
	}
}
