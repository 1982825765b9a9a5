package config

import "testing"

func TestDefaultSizesCanBeStated(t *testing.T) {
	defaults := Default().Memory
	for i, key := range poolKeys {
		size := *defaults.pools()[i]
		c, err := Parse("f.toml", []byte("memory."+key+` = "`+Size(size)+`"`), testHost)
		var want Memory
		want.inFile[i] = true
		*want.pools()[i] = size
		if got := c.Memory.Stated(); err != nil || got != want {
			t.Errorf("%s: got %+v, %v", key, got, err)
		}
	}
}
