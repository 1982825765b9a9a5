package consensus

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// quietFor is how long a warning of the library is held back after the same
// text was logged: it repeats them with every heartbeat that fails.
const quietFor = 30 * time.Second

// quietTexts bounds the texts remembered; the library has some 80.
const quietTexts = 256

// ordinary begins the warnings that belong to every election, and to every follower
// that catches up. Whoever starts a cluster would read them before anything else.
var ordinary = []string{
	"heartbeat timeout reached, starting", "Election timeout reached", "no known peers", "new leader elected",
	"rejecting vote request since", "rejecting pre-vote request since", "duplicate requestVote",
	"failed to get previous log", "previous log term mis-match", "appendEntries rejected", "clearing log suffix", "skipping application of old log",
	"peer has newer term", "not part of stable configuration", "heartbeat timeout reached, not part of",
	"failed to get log", // a snapshot follows; an entry that cannot be read fails the replica instead
}

// transient lists the warnings of single calls that failed. That also happens at a handover, or
// when a new replica opens a moment late, so they count only once they have gone on for persistFor.
var transient = []string{"failed to appendEntries to", "failed to heartbeat to", "failed to make requestVote RPC", "failed to contact"}

const persistFor = 5 * time.Second

// logger gives the library's lines to slog: its information becomes debug (the
// replica logs its own transitions), and so does what is ordinary; its other
// warnings and errors become warnings, each text once per quietFor, for neither
// says that something is lost.
type logger struct {
	hclog.Logger // a null logger, for the methods that the libraries do not need

	to   *slog.Logger
	args []any
	seen *seen
}

type seen struct {
	mu   sync.Mutex
	last map[string]time.Time
	runs map[string]repeats // of transient texts
}

// repeats is a series of one text without a pause of persistFor.
type repeats struct{ first, last time.Time }

func newLogger(to *slog.Logger) hclog.Logger {
	return &logger{Logger: hclog.NewNullLogger(), to: to, seen: &seen{last: map[string]time.Time{}, runs: map[string]repeats{}}}
}

// persists notes a transient text, and reports whether it has gone on for persistFor.
func (s *seen) persists(text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	run, now := s.runs[text], time.Now()
	if now.Sub(run.last) >= persistFor {
		run.first = now
	}
	run.last = now
	s.runs[text] = run
	return now.Sub(run.first) >= persistFor
}

func (s *seen) recently(text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if last, ok := s.last[text]; ok && now.Sub(last) < quietFor {
		return true
	}
	if len(s.last) < quietTexts {
		s.last[text] = now
	}
	return false
}

func (l *logger) Log(level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug
	usual := slices.ContainsFunc(ordinary, func(text string) bool { return strings.HasPrefix(msg, text) })
	if slices.Contains(transient, msg) {
		usual = !l.seen.persists(msg)
	}
	if level >= hclog.Warn && !usual && l.to.Enabled(context.Background(), slog.LevelWarn) && !l.seen.recently(msg) {
		to = slog.LevelWarn
	}
	if !l.to.Enabled(context.Background(), to) {
		return
	}
	if len(l.args) > 0 {
		args = append(append([]any{}, l.args...), args...)
	}
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			args[i] = f[1:]
		}
	}
	l.to.Log(context.Background(), to, "raft: "+msg, args...)
}

func (l *logger) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }
func (l *logger) Info(msg string, args ...any)  { l.Log(hclog.Info, msg, args...) }
func (l *logger) Warn(msg string, args ...any)  { l.Log(hclog.Warn, msg, args...) }
func (l *logger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

func (l *logger) IsDebug() bool { return l.to.Enabled(context.Background(), slog.LevelDebug) }
func (l *logger) IsInfo() bool  { return l.IsDebug() }
func (l *logger) IsWarn() bool  { return true }
func (l *logger) IsError() bool { return true }

func (l *logger) With(args ...any) hclog.Logger {
	return &logger{Logger: l.Logger, to: l.to, args: append(append([]any{}, l.args...), args...), seen: l.seen}
}
func (l *logger) Named(string) hclog.Logger      { return l }
func (l *logger) ResetNamed(string) hclog.Logger { return l }
