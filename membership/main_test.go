package membership

import (
	"testing"

	"shardkv/internal/tooling/testsize"
)

func TestMain(m *testing.M) {
	testsize.Overlap()
	m.Run()
}
