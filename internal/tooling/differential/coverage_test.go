//go:build redis

package differential

import (
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"shardkv/internal/kv"
)

func TestEveryCommandHasAForm(t *testing.T) {
	paths, _ := filepath.Glob("testdata/*.txt")
	seen, random := map[string]bool{}, rand.New(rand.NewPCG(0, 0))
	for _, path := range paths {
		g := readGrammar(t, path)
		for range 5000 {
			for _, c := range g.next(random) {
				seen[strings.ToLower(c.args[0])] = true
			}
		}
	}
	for spec := range kv.Specs() {
		if !seen[spec.Name] {
			t.Errorf("no grammar in testdata sends %s", spec.Name)
		}
	}
}
