package acl

import (
	"crypto/sha256"
	"crypto/subtle"
	"sync"
	"sync/atomic"
)

// Hash is the SHA-256 of a password or a name.
type Hash [sha256.Size]byte

// Sum hashes a password or a name.
func Sum(text string) Hash { return sha256.Sum256([]byte(text)) }

// Account is a user with the passwords that prove it.
type Account struct {
	User
	Passwords []Hash
}

// DefaultAccounts returns the default user as an admin, or nothing for an empty password.
func DefaultAccounts(password string) []Account {
	if password == "" {
		return nil
	}
	return []Account{{User{Name: DefaultName, Access: Admin}, []Hash{Sum(password)}}}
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

// Revoked reports whether the user was removed. A later user of that name does not undo it.
func (l *Login) Revoked() bool { return l != nil && l.user.Load().Access == None }

// Table holds the users of a node. Without accounts it is open: every client is
// the default user, with admin access. It is safe for concurrent use.
type Table struct {
	mu          sync.RWMutex
	logins      map[string]*Login // by name
	credentials []credential
}

type credential struct {
	name, password Hash
	login          *Login
}

// anonymous is the key in Table.logins of an open table's only login. No user has this name.
const anonymous = ""

// NewTable returns a table of accounts, whose names must be distinct and not empty.
func NewTable(accounts []Account) *Table {
	t := new(Table)
	t.Replace(accounts)
	return t
}

// Replace changes all accounts. It revokes the logins of users that are gone, and the
// anonymous login if the table is no longer open.
func (t *Table) Replace(accounts []Account) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.logins
	t.logins, t.credentials = make(map[string]*Login), nil
	keep := func(key string, u User) *Login {
		login := old[key]
		if login == nil {
			login = new(Login)
		}
		login.user.Store(&u)
		t.logins[key] = login
		delete(old, key)
		return login
	}
	if len(accounts) == 0 {
		keep(anonymous, User{Name: DefaultName, Access: Admin})
	}
	for _, a := range accounts {
		login := keep(a.Name, a.User)
		for _, password := range a.Passwords {
			t.credentials = append(t.credentials, credential{Sum(a.Name), password, login})
		}
	}
	for _, login := range old {
		login.user.Store(&User{Name: login.User().Name})
	}
}

// Anonymous returns the login of a client without a password: nil unless the table is open.
func (t *Table) Anonymous() *Login {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.logins[anonymous]
}

// Protected reports whether clients must authenticate.
func (t *Table) Protected() bool { return t.Anonymous() == nil }

// Authenticate returns the user's login, or nil. It compares every credential in constant
// time, so its duration reveals neither passwords nor which users exist. As in Redis,
// an open table takes any password for the default user.
func (t *Table) Authenticate(name, password string) (found *Login) {
	n, p := Sum(name), Sum(password)
	t.mu.RLock()
	defer t.mu.RUnlock()
	if name == DefaultName {
		found = t.logins[anonymous]
	}
	for _, c := range t.credentials {
		if subtle.ConstantTimeCompare(n[:], c.name[:])&subtle.ConstantTimeCompare(p[:], c.password[:]) == 1 {
			found = c.login
		}
	}
	return found
}
