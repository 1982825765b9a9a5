package planner

import "testing"

func TestHasRoom(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*model)
		want   bool
	}{
		"three hosts":           {func(*model) {}, true},
		"one is down":           {func(m *model) { m.down["c"] = true }, false},
		"one has a small disk":  {func(m *model) { m.disks["c"] = m.held("a") / 2 }, false},
		"one takes no replicas": {func(m *model) { m.hosts["c"].MaxReplicas = 0 }, false},
		"one drains":            {func(m *model) { m.in.Layout.Draining = []string{"c"} }, false},
		"a fourth has room": {func(m *model) {
			m.disks["c"] = m.held("a") / 2
			m.add("d", "", 1)
		}, true},
	} {
		m := newModel(t, 256, 1)
		m.add("a", "", 1)
		m.settle()
		m.fill()
		m.add("b", "", 1)
		m.add("c", "", 1)
		c.change(m)
		if got := HasRoom(m.input(), 3); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
