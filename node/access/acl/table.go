package acl

import (
	"crypto/sha256"
	"crypto/subtle"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// Hash is the SHA-256 of a password or a name.
type Hash [sha256.Size]byte

// Sum hashes a password or a name.
func Sum(text string) Hash { return sha256.Sum256([]byte(text)) }

// OfNothing recognizes the hash of an unset shell variable, from printf or from echo.
func (h Hash) OfNothing() bool { return h == Sum("") || h == Sum("\n") }

// Account is a user with the passwords that prove it.
type Account struct {
	User
	Passwords []Hash
	Initial   bool // it is a file's account that only gives the first state of a stored user

	// The rest is for stored users.
	Off          bool   // it cannot log in
	NoPass       bool   // any password proves it
	SkipSanitize bool   // only shown, since RESTORE checks every payload
	Birth        uint64 // tells it from an earlier user of the same name
}

// DefaultAccounts returns the default user as an admin, or nothing for an empty password.
func DefaultAccounts(password string) []Account {
	if password == "" {
		return nil
	}
	return []Account{{User: User{Name: DefaultName, Access: Admin}, Passwords: []Hash{Sum(password)}}}
}

// Login is what an authenticated client holds. It follows its user's rights and
// outlives the password that was used.
type Login struct{ user atomic.Pointer[User] }

// User returns the present rights. A nil or revoked Login has none.
func (l *Login) User() *User {
	if l == nil {
		return &User{Name: DefaultName}
	}
	return l.user.Load()
}

// Revoked reports whether the user was removed or disabled. A later user of that name does not undo it.
func (l *Login) Revoked() bool { return l != nil && l.user.Load().Access == None }

// Table holds the users of a node: those of its file, and the stored ones whose names are free.
// While the file has none, the table is open: every client is the default user, with admin access.
// It is safe for concurrent use.
type Table struct {
	mu           sync.RWMutex
	file, stored []Account
	superseded   func(name string) bool // see Supersede; nil = all names
	entries      map[string]entry       // by name
	anonymous    *Login                 // nil unless the table is open
}

type entry struct {
	*Account
	login *Login
}

// NewTable returns a table of a file's accounts, whose names must be distinct.
func NewTable(accounts []Account) *Table {
	t := new(Table)
	t.Replace(accounts)
	return t
}

// Replace changes the accounts of the file. It revokes the logins of users that are gone, and the
// anonymous login if the table is no longer open.
func (t *Table) Replace(accounts []Account) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.file = slices.Clone(accounts)
	if len(accounts) > 0 {
		t.anonymous.revoke()
		t.anonymous = nil
	} else if t.anonymous == nil {
		t.anonymous = LoginAs(&openAccount.User)
	}
	t.rebuild()
}

var openAccount = Account{User: User{Name: DefaultName, Access: Admin}, NoPass: true}

// ReplaceStored is Replace for the stored users. It also revokes the logins of those that are Off.
func (t *Table) ReplaceStored(accounts []Account) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stored = accounts
	t.rebuild()
}

// Supersede says which Initial accounts no longer count, since the cluster has stored them.
// Until the first call none counts, because its password may have been changed.
func (t *Table) Supersede(names []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.superseded = func(name string) bool { return slices.Contains(names, name) }
	t.rebuild()
}

func (t *Table) rebuild() {
	old := t.entries
	t.entries = make(map[string]entry, len(t.file)+len(t.stored))
	for _, accounts := range [][]Account{t.file, t.stored} {
		for i := range accounts {
			a := &accounts[i]
			if _, taken := t.entries[a.Name]; taken || a.Initial && (t.superseded == nil || t.superseded(a.Name)) {
				continue
			}
			e := entry{Account: a}
			if before := old[a.Name]; !a.Off && before.login != nil && a.continues(before.Account) {
				e.login = before.login
				e.login.user.Store(new(a.User))
				delete(old, a.Name)
			} else if !a.Off {
				e.login = LoginAs(new(a.User))
			}
			t.entries[a.Name] = e
		}
	}
	for _, e := range old {
		e.login.revoke()
	}
}

// continues says whether the logins of an earlier account pass to this one. Those of an Initial account do when it is stored.
func (a *Account) continues(before *Account) bool {
	return a.Birth == before.Birth && (a.Stored == before.Stored || slices.Equal(a.Passwords, before.Passwords))
}

func (l *Login) revoke() {
	if l != nil {
		l.user.Store(&User{Name: l.User().Name})
	}
}

// Anonymous returns the login of a client without a password: nil unless the table is open.
func (t *Table) Anonymous() *Login {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.anonymous
}

// Protected reports whether clients must authenticate.
func (t *Table) Protected() bool { return t.Anonymous() == nil }

// Authenticate returns the user's login, or nil. It compares hashes in constant time. As in Redis,
// an open table takes any password for the default user.
func (t *Table) Authenticate(name, password string) *Login {
	sum := Sum(password)
	t.mu.RLock()
	defer t.mu.RUnlock()
	if name == DefaultName && t.anonymous != nil {
		return t.anonymous
	}
	e, exists := t.entries[name]
	if !exists {
		return nil
	}
	proven := e.NoPass
	for _, own := range e.Passwords {
		proven = subtle.ConstantTimeCompare(sum[:], own[:]) == 1 || proven
	}
	if !proven || !e.NoPass && sum.OfNothing() { // An older release or a backup may have stored that hash.
		return nil
	}
	return e.login
}

// Account returns the account of a name. As in Redis, there is always one for the default user.
func (t *Table) Account(name string) (Account, bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	switch e, exists := t.entries[name]; {
	case exists:
		return *e.Account, true
	case name != DefaultName:
		return Account{}, false
	case t.anonymous != nil:
		return openAccount, true
	}
	return NewAccount(DefaultName), true
}

// Names returns the names for which there is an Account, sorted.
func (t *Table) Names() []string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq([]string{DefaultName}, maps.Keys(t.entries)))))
}

// File returns the accounts of the file, which must not be changed.
func (t *Table) File() []Account {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.file
}
