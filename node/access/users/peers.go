package users

import (
	"context"
	"slices"
	"time"

	"shardkv/internal/settings"
	"shardkv/internal/transport"
	"shardkv/node/peers/peercall"
)

const (
	askPeersEvery   = 10 * time.Second
	askPeersTimeout = time.Second
)

// copyCall names the Num of the caller's copy. It returns a newer copy, or else no users.
var copyCall = peercall.New(transport.KindUsersCopy, peercall.Uvarint,
	peercall.Wire(func(b []byte, users settings.Users) []byte { return users.Append(b) }, settings.ReadUsers))

func (s *Service) serveCopy(_ context.Context, _ string, num uint64) (settings.Users, error) {
	if users := s.Users(); users.Num > num {
		return users, nil
	}
	return settings.Users{}, nil
}

// askPeers takes the newest copy of the other nodes, if this node was away and the ctrler cannot tell.
// Otherwise a password that was changed meanwhile would log in here until the ctrler is back.
func (s *Service) askPeers(ctx context.Context) {
	if !s.wasAway() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askPeersTimeout)
	defer cancel()
	if err := s.turn.Acquire(ctx, 1); err != nil {
		return
	}
	defer s.turn.Release(1)
	if time.Since(s.askedAt) > askPeersEvery {
		s.askedAt = time.Now()
		s.answered = nil
	}
	peers := slices.DeleteFunc(s.config.Peers(), func(peer string) bool { return slices.Contains(s.answered, peer) })
	for peer, users := range copyCall.AskAll(ctx, s.config.Network, peers, s.Users().Num) {
		s.answered = append(s.answered, peer)
		if users.Num > s.Users().Num && s.wasAway() {
			s.install(users)
			s.save(users)
		}
	}
}
