package command

import (
	"strings"
	"testing"
)

func TestModuleCommandsAreUnsupported(t *testing.T) {
	for name, want := range map[string]string{
		"JSON.SET":   "ERR unknown command 'JSON.SET', which shardkv does not support: it has no JSON type",
		"ft._list":   "no search",
		"Bf.Add":     "no Bloom",
		"BF.\r\n+OK": "'BF.  +OK'",
		"json":       "",
		"other.get":  "",
	} {
		got := Unsupported([][]byte{[]byte(name)})
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}
