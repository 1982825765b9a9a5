package api

import (
	"net/http"
	"net/http/pprof"
	"net/netip"
	"strconv"
)

const (
	profilesPath      = "/debug/pprof/"
	maxProfileSeconds = 120
)

// handleProfiles adds Go's profiles. They are not in levels, so they need an admin without limits.
func handleProfiles(mux *http.ServeMux, o Options) {
	for name, serve := range map[string]http.HandlerFunc{
		"": pprof.Index, "cmdline": pprof.Cmdline, "profile": pprof.Profile, "symbol": pprof.Symbol, "trace": pprof.Trace,
	} {
		mux.HandleFunc(profilesPath+name, func(w http.ResponseWriter, r *http.Request) {
			r.Body = http.MaxBytesReader(w, r.Body, maxBody)
			r.Form = r.URL.Query() // Otherwise a form in the body could give the duration.
			if err := checkProfileRequest(o, r); err != nil {
				fail(w, err)
				return
			}
			serve(w, r)
		})
	}
}

func checkProfileRequest(o Options, r *http.Request) error {
	needsLogin := o.Password != ""
	if o.Users != nil {
		needsLogin = o.Users.Protected()
	}
	client, _ := netip.ParseAddrPort(r.RemoteAddr)
	if !needsLogin && !client.Addr().IsLoopback() {
		return &Error{http.StatusForbidden, "a node without users gives profiles only to loopback: ask 127.0.0.1 on its host, or add an admin to [[users]]"}
	}
	if text := r.Form.Get("seconds"); text != "" {
		seconds, err := strconv.Atoi(text)
		if err != nil || seconds < 1 || seconds > maxProfileSeconds {
			return Invalid("seconds=%.40q: want a whole number from 1 to %d", text, maxProfileSeconds)
		}
	}
	return nil
}
