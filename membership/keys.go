package membership

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/memberlist"
)

// keySet is a node's gossip keys in memberlist's terms.
type keySet struct {
	keys                     [][]byte // the primary one first
	sendsPlain, acceptsPlain bool
}

func newKeySet(key []byte, accept [][]byte) (keySet, error) {
	s := keySet{sendsPlain: len(key) == 0}
	for _, k := range append([][]byte{key}, accept...) {
		if len(k) == 0 {
			s.acceptsPlain = true
			continue
		}
		if err := memberlist.ValidateKey(k); err != nil {
			return s, fmt.Errorf("gossip key: %w", err)
		}
		s.keys = append(s.keys, k)
	}
	return s, nil
}

// configureKeys gives memberlist the keys that the node starts with.
func (l *List) configureKeys(conf *memberlist.Config) error {
	s, err := newKeySet(l.config.Key, l.config.AcceptKeys)
	if err != nil || len(s.keys) == 0 {
		return err
	}
	l.keyring, err = memberlist.NewKeyring(s.keys, s.keys[0])
	conf.Keyring, conf.GossipVerifyOutgoing, conf.GossipVerifyIncoming = l.keyring, !s.sendsPlain, !s.acceptsPlain
	return err
}

// SetKeys replaces Config.Key and Config.AcceptKeys, or fails and changes nothing.
// memberlist cannot start or stop using plain text while it runs. Calls must not overlap.
func (l *List) SetKeys(key []byte, accept [][]byte) error {
	next, err := newKeySet(key, accept)
	if err != nil {
		return err
	}
	first, _ := newKeySet(l.config.Key, l.config.AcceptKeys) // Open has validated them
	if next.sendsPlain != first.sendsPlain || next.acceptsPlain != first.acceptsPlain || (len(next.keys) == 0) != (l.keyring == nil) {
		return errors.New("a step between plain and encrypted gossip needs a restart of the node")
	}
	if l.keyring == nil {
		return nil
	}
	return next.install(l.keyring)
}

// install makes the keyring hold exactly these keys, which are valid.
func (s keySet) install(ring *memberlist.Keyring) error {
	err := errors.Join(ring.AddKey(s.keys[0]), ring.UseKey(s.keys[0]))
	obsolete := func(key []byte) bool {
		return !slices.ContainsFunc(s.keys, func(k []byte) bool { return bytes.Equal(k, key) })
	}
	// RemoveKey shifts the slice that readers hold, so only the last key can be
	// removed without a data race. Wanted keys that go with it return below.
	for keys := ring.GetKeys(); err == nil && slices.ContainsFunc(keys, obsolete); keys = ring.GetKeys() {
		err = ring.RemoveKey(keys[len(keys)-1])
	}
	for _, key := range s.keys {
		err = errors.Join(err, ring.AddKey(key))
	}
	return err
}
