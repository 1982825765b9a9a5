package peers

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"shardkv/ctrler"
	"shardkv/ctrler/placement"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/node/peers/host"
)

// fakeCtrler holds a history, and changes nothing.
type fakeCtrler struct {
	id string

	host.Ctrler
	mu     sync.Mutex
	status consensus.Status
	state  *placement.State // nil: no cluster has formed
	newest uint64
	err    error
	asked  func() // if not nil, is called once before Newest answers
}

func (c *fakeCtrler) set(edit func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	edit()
}

func configNum(num uint64) shard.Config {
	c := shard.Empty(testShards)
	c.Num = num
	c.Groups[1] = shard.Group{Epoch: 3, Members: []string{fmt.Sprint("at ", num)}}
	return c
}

func (c *fakeCtrler) NewestKnown() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.newest
}

func (c *fakeCtrler) Status() consensus.Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.status
}

func (c *fakeCtrler) Term() uint64 { return c.Status().Term }
func (c *fakeCtrler) State() *placement.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.state, placement.New())
}

func (c *fakeCtrler) Query(num uint64) (shard.Config, error) {
	if num > c.NewestKnown() {
		return shard.Config{}, ctrler.ErrNoConfig
	}
	return configNum(num), nil
}

func (c *fakeCtrler) leads() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil && !c.status.Leading {
		return &ctrler.NotLeaderError{Leader: c.status.LeaderID}
	}
	return c.err
}

func (c *fakeCtrler) Newest(context.Context) (shard.Config, error) {
	var asked func()
	c.set(func() { asked, c.asked = c.asked, nil })
	if asked != nil {
		asked()
	}
	return configNum(c.NewestKnown()), c.leads()
}

func (c *fakeCtrler) Join(_ context.Context, id placement.RequestID, _ uint64, gids []shard.GID) (uint64, error) {
	if err := c.leads(); err != nil {
		return 0, err
	}
	if gids[0] == 9 {
		return 0, &placement.Refusal{Text: "group 9 has not formed"}
	}
	return 5, nil
}

func (c *fakeCtrler) PlanMove(_ context.Context, _ uint64, s uint64, gid shard.GID) (placement.Change, error) {
	return placement.Change{Num: 6, Moves: []placement.Transfer{{Shard: shard.ID(s), From: 1, To: gid}}}, c.leads()
}

func (c *fakeCtrler) Receive(message []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.newest = uint64(len(message))
	return nil
}
