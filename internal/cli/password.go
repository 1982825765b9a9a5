package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"unicode"

	"shardkv/internal/base/textfile"
	"shardkv/node/config"
)

const maxPasswordFile = 64 << 10

// rotation lets a command outlive a change of its password. Copies of a client share it.
type rotation struct {
	read     func() ([]string, error) // returns the passwords that the file has now
	accepted atomic.Pointer[string]   // nil until the first password has been replaced
}

// currentPassword returns the password that a node accepted last, or else the first one.
func (c credentials) currentPassword() string {
	if c.rotation != nil && c.rotation.accepted.Load() != nil {
		return *c.rotation.accepted.Load()
	}
	return c.password
}

// withPassword makes a request. If the password is refused, it tries each that the file has now,
// since the node may be at an earlier or a later step of a rotation.
func (c credentials) withPassword(request func(password string) ([]byte, error)) ([]byte, error) {
	first := c.currentPassword()
	answer, err := request(first)
	if c.rotation == nil || !isWrongLogin(err) {
		return answer, err
	}
	passwords, _ := c.rotation.read() // The node's refusal says more than a file that is being replaced.
	for _, password := range passwords {
		if password == first {
			continue
		}
		answer, err = request(password)
		if !isWrongLogin(err) {
			c.rotation.accepted.Store(&password)
			break
		}
	}
	return answer, err
}

func isWrongLogin(err error) bool {
	refused, ok := errors.AsType[*refusal](err)
	return ok && refused.status == http.StatusUnauthorized
}

// readPasswords reads a file like a user's passwords_file, and returns at least one password.
func readPasswords(path string) ([]string, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	raw, err := io.ReadAll(io.LimitReader(file, maxPasswordFile+1))
	if err != nil {
		return nil, err
	}
	text := string(textfile.Normalize(raw))
	passwords := slices.DeleteFunc(strings.Split(text, "\n"), cannotLogIn)
	if line := config.CommentLine(text); line > 0 && len(passwords) > 1 { // A single line may be a client.password_file.
		return nil, fmt.Errorf("%s: line %d is a comment, which would count as a password: remove it", path, line)
	}
	if len(passwords) == 0 || len(raw) > maxPasswordFile {
		return nil, fmt.Errorf("%s: want a password in clear text on each line, and up to %d KiB", path, maxPasswordFile>>10)
	}
	return passwords, nil
}

// passwordsInNodeFile returns a user's passwords that are in clear text. No name means the user default.
func passwordsInNodeFile(path, user string) ([]string, error) {
	file, err := readNodeFile(path)
	if err != nil {
		return nil, err
	}
	var passwords []string
	for _, u := range append(file.Users, config.User{Name: config.DefaultUser, Passwords: []config.Secret{file.Client.Password}}) {
		if u.Name != cmp.Or(user, config.DefaultUser) {
			continue
		}
		for _, password := range u.Passwords {
			passwords = append(passwords, string(password))
		}
	}
	return slices.DeleteFunc(passwords, cannotLogIn), nil
}

func cannotLogIn(line string) bool {
	return strings.TrimSpace(line) == "" || strings.HasPrefix(line, config.HashPrefix) || strings.ContainsFunc(line, unicode.IsControl)
}
