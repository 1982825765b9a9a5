package series

import (
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/kv"
)

func TestAfter(t *testing.T) {
	var f Finder
	add := func(size int, item func(int) []byte) {
		items := make([]kv.Reply, size)
		for i := range items {
			items[i].Data = item(i)
		}
		f.Add(items)
	}
	add(26, func(i int) []byte { return fmt.Appendf(nil, "%c%[1]c", 'a'+i) })
	for range 3 {
		add(20, func(i int) []byte { return fmt.Append(nil, 100*i) })
	}
	for _, c := range []struct{ used, name, want string }{
		{"", "cc", "dd ee ff"},
		{"", "yy", "zz"},
		{"jobs:bb:lock", "jobs:cc:lock", "jobs:dd:lock jobs:ee:lock jobs:ff:lock"},
		{"app:ee", "app:cc", "app:bb app:aa"},
		{"t1200:200", "t1200:300", "t1200:400 t1200:500 t1200:600"},
		{"k7:v2", "k8:v2", "k9:v2 k10:v2 k11:v2"},
		{"k0097", "k0098", "k0099 k0100 k0101"},
		{"3", "2", "1 0"},
		{"other", "jobs:cc:7", ""},
		{"k1", "k99999999999999999999", ""},
		{"k9223372036854775806", "k9223372036854775807", ""},
		{"a", "", ""},
	} {
		var got []string
		if names := f.After(c.name, func(name string) bool { return name == c.used }); names != nil {
			for name := range names {
				got = append(got, name)
				if len(got) == 3 {
					break
				}
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("after %q and %q: %q, want %q", c.used, c.name, got, c.want)
		}
	}
}
