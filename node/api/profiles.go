package api

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"runtime/pprof"
	"runtime/trace"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/base/wake"
)

const (
	profilesPath      = "/debug/pprof/"
	maxProfileSeconds = 120
)

// handleProfiles adds Go's profiles. They are not in levels, so they need an admin without limits.
// Importing net/http/pprof would also publish them on the default mux of a program that embeds a node.
func handleProfiles(mux *http.ServeMux, o Options) {
	mux.HandleFunc(profilesPath, func(w http.ResponseWriter, r *http.Request) {
		err := checkProfileRequest(o, r)
		if err == nil {
			err = serveProfile(w, r)
		}
		if err != nil {
			fail(w, err)
		}
	})
}

func serveProfile(w http.ResponseWriter, r *http.Request) error {
	name := strings.TrimPrefix(r.URL.Path, profilesPath)
	seconds, _ := strconv.Atoi(r.URL.Query().Get("seconds"))
	debug, _ := strconv.Atoi(r.URL.Query().Get("debug"))
	switch profile := pprof.Lookup(name); {
	case name == "":
		fmt.Fprintln(w, "cmdline\nprofile\ntrace")
		for _, p := range pprof.Profiles() {
			fmt.Fprintln(w, p.Name())
		}
		return nil
	case name == "cmdline":
		fmt.Fprint(w, strings.Join(os.Args, "\x00"))
		return nil
	case name == "profile":
		return recordProfile(w, r, cmp.Or(seconds, 30), pprof.StartCPUProfile, pprof.StopCPUProfile)
	case name == "trace":
		return recordProfile(w, r, cmp.Or(seconds, 1), trace.Start, trace.Stop)
	case profile == nil:
		return NotFound("there is no profile %.40q: %s lists them", name, profilesPath)
	case seconds != 0:
		return Invalid("only profile and trace take seconds: fetch %s twice, and compare with `go tool pprof -base`", name)
	default:
		return profile.WriteTo(w, debug)
	}
}

func recordProfile(w http.ResponseWriter, r *http.Request, seconds int, start func(io.Writer) error, stop func()) error {
	duration := time.Duration(seconds) * time.Second
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(duration + writeTimeout)) // A recorder in a test has none.
	if err := start(w); err != nil {
		return Refused("%v: try again when that has ended", err)
	}
	defer stop()
	wake.Sleep(r.Context(), duration)
	return nil
}

func checkProfileRequest(o Options, r *http.Request) error {
	needsLogin := o.Users != nil && o.Users.Protected()
	client, _ := netip.ParseAddrPort(r.RemoteAddr)
	if !needsLogin && !client.Addr().IsLoopback() {
		return &Error{http.StatusForbidden, "a node without users gives profiles only to loopback: ask 127.0.0.1 on its host, or add an admin to [[users]]"}
	}
	if text := r.URL.Query().Get("seconds"); text != "" {
		seconds, err := strconv.Atoi(text)
		if err != nil || seconds < 1 || seconds > maxProfileSeconds {
			return Invalid("seconds=%.40q: want a whole number from 1 to %d", text, maxProfileSeconds)
		}
	}
	return nil
}
