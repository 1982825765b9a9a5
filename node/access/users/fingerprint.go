package users

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// A fingerprint lets two clusters compare the users in their files through a destination of backups.
// It covers all users at once, and is salted, slow and short, but it can still confirm a guess of all their passwords.
// So it is kept from those who may not see the hashes of passwords.
const (
	fingerprintRounds = 200_000
	fingerprintBytes  = 4
	maxFingerprints   = 64 // that are cached
)

// fingerprints caches those that were computed, by salt and digests.
type fingerprints struct {
	mu    sync.Mutex
	known map[[2]string]string
}

// Fingerprint stands for the users, rights and passwords in the members' files. It begins with the salt and a colon.
func (s *Service) Fingerprint(salt string) string {
	var digests []string
	for _, f := range s.files(s.Users()) {
		digests = append(digests, f.digest)
	}
	slices.Sort(digests)
	return s.fingerprints.of(salt, strings.Join(slices.Compact(digests), " "))
}

// Differing takes fingerprints that spaces separate. It returns the salt of the first that stands for other users, or "".
func (s *Service) Differing(others string) string {
	for other := range strings.FieldsSeq(others) {
		if salt, _, _ := strings.Cut(other, ":"); s.Fingerprint(salt) != other {
			return salt
		}
	}
	return ""
}

func (f *fingerprints) of(salt, digests string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	key := [2]string{salt, digests}
	if known, ok := f.known[key]; ok {
		return known
	}
	if f.known == nil || len(f.known) >= maxFingerprints {
		f.known = map[[2]string]string{}
	}
	sum, _ := pbkdf2.Key(sha256.New, digests, []byte(salt), fingerprintRounds, sha256.Size) // The length is valid.
	f.known[key] = fmt.Sprintf("%s:%.*x", salt, fingerprintBytes, sum)
	return f.known[key]
}
