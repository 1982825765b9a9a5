// Package storetest has what the tests of the store's packages share.
package storetest

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
)

// Check ends the test at an error.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Noise returns n incompressible bytes that depend only on the seed.
func Noise(seed uint64, n int) []byte {
	b, r := make([]byte, 0, n+8), rand.NewPCG(seed, 3)
	for len(b) < n { // byte by byte it takes minutes under the race detector
		b = binary.LittleEndian.AppendUint64(b, r.Uint64())
	}
	return b[:n]
}

// Text returns n bytes that compress about as well as JSON records, and depend only on the seed.
func Text(seed uint64, n int) []byte {
	b, r := make([]byte, 0, n+64), rand.New(rand.NewPCG(seed, 4))
	for len(b) < n {
		b = fmt.Appendf(b, `{"account":%d,"status":"active","region":"north"}`, r.Uint32())
	}
	return b[:n]
}

// Tmpfs mounts a file system of that size for the test, which needs the build tag root.
func Tmpfs(t *testing.T, size int64) (dir string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("needs tmpfs")
	}
	dir = t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", fmt.Sprint("size=", size), "tmpfs", dir).CombinedOutput(); err != nil {
		t.Fatalf("mount (the test needs root): %v: %s", err, out)
	}
	t.Cleanup(func() { Check(t, syscall.Unmount(dir, 0)) })
	return dir
}
