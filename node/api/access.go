package api

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"shardkv/internal/backup"
	"shardkv/internal/diag"
	"shardkv/node/access/acl"
	"shardkv/node/access/rights"
)

// levels gives the access that each route needs, by its pattern. A route that is not
// listed needs admin access to all keys of all databases, and its body is never logged.
// Package rights decides what a route may show.
var levels = map[string]acl.Level{
	"/":              acl.Read, // answers 404
	"/v1/status":     acl.Read,
	"/v1/members":    acl.Read,
	"/v1/groups":     acl.Read,
	"/v1/migrations": acl.Read,
	"/v1/config":     acl.Read,
	"/v1/shards":     acl.Read,
	"/v1/hotkeys":    acl.Read,
	"/v1/traffic":    acl.Read,
	"/v1/overview":   acl.Read,
	"/v1/locate":     acl.Read,
	"/v1/verify":     acl.Read,
	"/v1/node":       acl.Read,
	"/v1/upgrade":    acl.Read,
	"/v1/space":      acl.Read,
	"/v1/inspect":    acl.Read,
	"/v1/keys":       acl.Read,
	"/v1/slowlog":    acl.Read,
	"/v1/clients":    acl.Read,
	"/v1/events":     acl.Read,
	"/v1/caches":     acl.Read,
	"/v1/feeds":      acl.Read,
	"/v1/timeline":   acl.Read,

	"/v1/node/leave":        acl.Admin,
	"/v1/node/drain":        acl.Admin,
	"/v1/node/ok-to-stop":   acl.Admin,
	"/v1/rebalance/pause":   acl.Admin,
	"/v1/rebalance/resume":  acl.Admin,
	"/v1/node/remove":       acl.Admin,
	"/v1/groups/join":       acl.Admin,
	"/v1/groups/leave":      acl.Admin,
	"/v1/groups/move":       acl.Admin,
	"/v1/groups/recover":    acl.Admin,
	"/v1/groups/abandon":    acl.Admin,
	"/v1/ctrler/recover":    acl.Admin,
	"/v1/caches/set":        acl.Admin,
	"/v1/caches/resize":     acl.Admin,
	"/v1/caches/unset":      acl.Admin,
	"/v1/upgrade/finalize":  acl.Admin,
	"/v1/migrations/cancel": acl.Admin,
}

// showKeys has the routes that may show names of keys.
var showKeys = []string{"/v1/keys", "/v1/space", "/v1/inspect", "/v1/verify", "/v1/hotkeys", "/v1/traffic", "/v1/overview", "/v1/slowlog"}

var errOldUsers = &Error{http.StatusForbidden, "this cluster is closed and has a problem, so it may not know that a stored user was deleted at the other site: " +
	"see `shardkv status`, or use a user of the nodes' files"}

// maxLogged is how many bytes of an admin request's body are logged.
const maxLogged = 512

// userSource is package users. A func in its place would keep Options from being comparable.
type userSource interface {
	AwaitUser(ctx context.Context, name string) error
}

type loginKey struct{}

// userOf returns the present rights of a request's user.
func userOf(ctx context.Context) *acl.User {
	login, _ := ctx.Value(loginKey{}).(*acl.Login)
	return login.User()
}

// authenticated lets requests pass that prove a user, whom userOf then returns.
func authenticated(o Options, next http.Handler) http.Handler {
	users := o.Users
	if users == nil {
		users = acl.NewTable(acl.DefaultAccounts(""))
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if name, _, ok := r.BasicAuth(); ok && o.StoredUsers != nil {
			if err := o.StoredUsers.AwaitUser(r.Context(), name); err != nil {
				fail(w, Unavailable("%v", err))
				return
			}
		}
		switch login := logIn(users, r); {
		case login == nil:
			challenge(w, r)
		case login.User().Stored && slices.Contains(showKeys, r.URL.Path) && o.Backups != nil && o.Backups.UsersMayBeOld():
			fail(w, errOldUsers)
		default:
			next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), loginKey{}, login)))
		}
	})
}

// logIn accepts Basic authentication, or the default user's password as a bearer token.
func logIn(users *acl.Table, r *http.Request) *acl.Login {
	name, password, ok := r.BasicAuth()
	if account, _ := users.Account(name); !account.Stored && !users.Protected() {
		return users.Anonymous()
	}
	if !ok {
		var scheme string
		if scheme, password, _ = strings.Cut(r.Header.Get("Authorization"), " "); !strings.EqualFold(scheme, "bearer") {
			return nil
		}
	}
	if name == "" {
		name = acl.DefaultName
	}
	return users.Authenticate(name, password)
}

func challenge(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("WWW-Authenticate", `Bearer realm="shardkv"`)
	if !fromBrowser(r.Header) { // a browser would cover the web page's form with its own dialog
		w.Header().Add("WWW-Authenticate", `Basic realm="shardkv", charset="UTF-8"`)
	}
	const hint = ": this cluster asks for it as a bearer token, or with a user as Basic authentication (the CLI takes them from SHARDKV_PASSWORD and SHARDKV_USER)"
	text := "the password is missing" + hint
	if _, _, basic := r.BasicAuth(); basic {
		text = "the user or the password is wrong (the CLI takes them from SHARDKV_USER and SHARDKV_PASSWORD)"
	} else if r.Header.Get("Authorization") != "" {
		text = "the password is wrong" + hint
	}
	fail(w, &Error{http.StatusUnauthorized, text})
}

// authorized holds the user to the level of each route, and logs admin requests.
func authorized(log *slog.Logger, routes *http.ServeMux) http.Handler {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, pattern := routes.Handler(r)
		need, listed := levels[pattern]
		if !listed {
			need = acl.Admin
		}
		u := userOf(r.Context())
		attrs := []any{"user", u.Name, "client", r.RemoteAddr, "action", fmt.Sprintf("%.10s %.100s", r.Method, r.URL.Path)}
		if err := permit(u, need, !listed); err != nil {
			log.Warn("admin action denied", attrs...)
			fail(w, err)
			return
		}
		if need == acl.Admin && !unlogged[pattern] { // before it runs, since it may end the node
			action := fmt.Sprintf("%.10s %.100s", r.Method, r.URL.Path)
			if listed {
				body, err := peekBody(r)
				if err != nil {
					fail(w, Invalid("the request is incomplete: %v", err))
					return
				}
				attrs = append(attrs, "request", body)
				action = strings.TrimSpace(action + " " + body)
			}
			log.Info("admin action", attrs...)
			if pattern != backup.PathCut && pattern != backup.PathRelease { // each restore point sends these
				diag.RecordAction(log, diag.Admin, u.Name, r.RemoteAddr, action)
			}
		}
		routes.ServeHTTP(w, r)
	})
}

func permit(u *acl.User, need acl.Level, allKeys bool) error {
	const hint = ": use another user (the CLI takes it from SHARDKV_USER)"
	switch {
	case u.Stored && u.HTTPAccess() < need:
		return &Error{http.StatusForbidden, fmt.Sprintf("user %q is a stored user, so it can only read here"+hint, u.Name)}
	case u.HTTPAccess() < need:
		return &Error{http.StatusForbidden, fmt.Sprintf("user %q has %s access, and this needs %s access"+hint, u.Name, u.Access, need)}
	case allKeys && !u.AllKeys():
		return &Error{http.StatusForbidden, fmt.Sprintf("user %q is limited to some keys, and this needs all"+hint, u.Name)}
	case allKeys && !rights.AllDatabases(u):
		return &Error{http.StatusForbidden, fmt.Sprintf("user %q may not SELECT, and this needs all databases"+hint, u.Name)}
	}
	return nil
}

// peekBody returns the start of the body and leaves all of it to be read.
func peekBody(r *http.Request) (string, error) {
	start, err := io.ReadAll(io.LimitReader(r.Body, maxLogged))
	r.Body = io.NopCloser(io.MultiReader(bytes.NewReader(start), r.Body))
	return string(bytes.TrimSpace(start)), err
}
