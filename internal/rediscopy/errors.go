package rediscopy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/base/wake"
)

const (
	maxAttempts  = 6
	firstBackoff = 100 * time.Millisecond
)

var (
	errGone      = errors.New("the key expired or was deleted")
	errChanged   = errors.New("it kept changing while it was copied: stop its writers")
	errMalformed = refusal("the source's reply has an unknown form")
	errLoading   = unstable("is still loading its data: wait until INFO shows loading:0")
	errNoInfo    = errors.New("only INFO tells which databases have keys, and whether the server is a cluster: allow it, as with `ACL SETUSER NAME +info`")
)

// unstable is a state of a whole server in which a scan would miss keys.
type unstable string

func (u unstable) Error() string { return string(u) }

func isUnstable(err error) bool { return errors.As(err, new(unstable)) }

// refusal is a reason why a key cannot be copied.
type refusal string

func (r refusal) Error() string { return string(r) }

// serverError is a server's error as text that is safe to print.
type serverError struct {
	server *server
	cause  error
}

func (s *server) wrap(err error) error {
	if err == nil {
		return nil
	}
	return &serverError{s, err}
}

// raised reports whether err comes from this server.
func (s *server) raised(err error) bool {
	e, ok := errors.AsType[*serverError](err)
	return ok && e.server == s
}

func (e *serverError) Unwrap() error { return e.cause }

func (e *serverError) Error() string {
	// Redis echoes the arguments of a command that it does not know, even of AUTH.
	text, _, _ := strings.Cut(e.cause.Error(), ", with args beginning")
	if e.server.Password != "" {
		text = strings.ReplaceAll(text, e.server.Password, "***")
	}
	return fmt.Sprintf("%s %s: %s", e.server.role, e.server.Addr, printable(text))
}

// printable shortens a server's text and escapes its control characters.
func printable(text string) string {
	quoted := strconv.Quote(fmt.Sprintf("%.300s", text))
	return quoted[1 : len(quoted)-1]
}

// hasCode reports whether err is an error reply that starts with the word code.
func hasCode(err error, code string) bool {
	reply, ok := errors.AsType[redis.Error](err)
	return ok && strings.HasPrefix(reply.Error(), code+" ")
}

// refused reports whether another attempt would get the same answer.
func refused(err error) bool {
	_, own := errors.AsType[refusal](err)
	return own || hasCode(err, "NOPERM") || hasCode(err, "ERR") && !redis.IsMaxClientsError(err)
}

// failureCodes start the error replies that describe the state of a server or a connection,
// and say nothing about the command.
var failureCodes = []string{"LOADING", "BUSY", "TRYAGAIN", "TIMEOUT", "CLUSTERDOWN", "MASTERDOWN", "OOM", "MISCONF", "WRONGPASS"}

// declined reports whether a server will not run a command that the keys can be copied without.
// Proxies and hosted services say so in words of their own, so any reply but a known failure counts.
func declined(err error) bool {
	reply, ok := errors.AsType[redis.Error](err)
	if !ok || redis.IsMaxClientsError(err) {
		return false
	}
	code, _, _ := strings.Cut(reply.Error(), " ")
	return !slices.Contains(failureCodes, code)
}

func changed(err error) bool { return errors.Is(err, errChanged) || hasCode(err, "WRONGTYPE") }

func final(err error) bool { return err == nil || errors.Is(err, errGone) || refused(err) }

// retry repeats attempt, with exponential backoff, until its result is final.
func retry(ctx context.Context, attempt func() error) error {
	for n := 0; ; n++ {
		err := attempt()
		if final(err) || isUnstable(err) || n == maxAttempts-1 {
			return err
		}
		if !wake.Sleep(ctx, firstBackoff<<n) {
			return ctx.Err()
		}
	}
}
