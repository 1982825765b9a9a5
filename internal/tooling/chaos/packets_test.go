//go:build chaos

package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// TestLargePacketsAreLost takes the large packets of a leader's host. The other two hosts serve
// again, status names the host, and the balancing of leaders gives it no group back.
func TestLargePacketsAreLost(t *testing.T) {
	for name, c := range map[string]struct {
		gid     int // that the host leads
		out, in bool
	}{
		"both ways": {1, true, true},
		"outgoing":  {1, true, false},
		"incoming":  {1, false, true},
		"ctrler":    {0, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSmall(t, "", harness.Three(1, 2, 3))
			sick := s.leaderOf(t.Context(), c.gid)
			sound := slices.DeleteFunc(slices.Clone(s.members), func(m *member) bool { return m == sick })
			must(t, largeValues(sound))
			must(t, s.net.LoseLarge(sick.link, c.out, c.in))
			start := time.Now()
			must(t, harness.Await(30*time.Second, func(context.Context) error { return largeValues(sound) }))
			must(t, harness.Await(30*time.Second, func(ctx context.Context) error { return shunned(ctx, sound[0], sick) }))
			took := time.Since(start)
			s.note("the others serve and name %s after %v", sick.Name, took.Round(time.Millisecond))
			if took > recover {
				t.Errorf("that took more than %v", recover)
			}
			for end := time.Now().Add(25 * time.Second); time.Now().Before(end) && wait(t.Context(), poll); {
				must(t, largeValues(sound))
			}
			must(t, shunned(t.Context(), sound[1], sick))

			must(t, s.net.Heal())
			must(t, harness.Await(votersBound, s.whole))
			must(t, harness.Await(votersBound, s.equal))
		})
	}
}

// largeValues writes and reads values of several packets, in all groups and through each of the nodes.
func largeValues(members []*member) error {
	value := strings.Repeat("x", 5000)
	commands := [][]string{{"MSET"}, {"DBSIZE"}, {"PUBLISH", "channel", value}}
	for i := range 16 {
		key := fmt.Sprint("large", i)
		commands[0] = append(commands[0], key, value)
		commands = append(commands, []string{"SET", key, value}, []string{"GET", key})
	}
	for _, m := range members {
		conn := &harness.Client{Addr: m.view().Client}
		defer conn.Close()
		for _, command := range commands {
			if _, _, err := conn.Do(command...); err != nil {
				return fmt.Errorf("%s through %s: %w", command[0], m.Name, err)
			}
		}
	}
	return nil
}

// shunned returns nil if a node's status shows that others lead everything, and names the sick host.
func shunned(ctx context.Context, asked, sick *member) error {
	s, err := asked.view().Status(ctx)
	if err != nil {
		return err
	}
	leaders := []string{s.Ctrler.Leader}
	for _, g := range s.Groups {
		leaders = append(leaders, g.Leader)
	}
	named := strings.Contains(strings.Join(s.Problems, "\n"), "large packets to or from "+sick.Name)
	if !named || slices.Contains(leaders, sick.Name) || slices.Contains(leaders, "") {
		return fmt.Errorf("the leaders are %q, and the problems %q", leaders, s.Problems)
	}
	return nil
}
