package store

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// TestLocked: two users of one directory would tear each other's files.
func TestLocked(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	if _, err := Open(config(s.conf.Dir)); err == nil || !strings.Contains(err.Error(), "in use") || errors.Is(err, ErrDamaged) {
		t.Fatalf("opened twice: %v", err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	open(t, s.conf.Dir)
}

// TestNotDamage: what keeps a store from opening for now is not called damage,
// since that makes its owner throw the rows away. A child of its own each time,
// because the limit on files is that of a process.
func TestNotDamage(t *testing.T) {
	if dir := os.Getenv("STORE_FEW_FILES"); dir != "" {
		n, err := strconv.ParseUint(os.Getenv("STORE_FILES"), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: n, Max: n}); err != nil {
			t.Fatal(err)
		}
		s, err := Open(config(dir))
		fmt.Printf("refused %v damaged %v: %v\n", err != nil, errors.Is(err, ErrDamaged), err)
		if err == nil {
			s.Close()
		}
		return
	}
	s := open(t, t.TempDir())
	apply(t, s, 0, 100, every(5))
	flush(t, s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	refused := 0
	for n := 7; n < 30; n += 2 { // so few that Open fails at one place after the other
		child := exec.Command(os.Args[0], "-test.run=^TestNotDamage$")
		child.Env = append(os.Environ(), "STORE_FEW_FILES="+s.conf.Dir, fmt.Sprint("STORE_FILES=", n))
		out, _ := child.CombinedOutput() // with very few the test itself may fail
		if strings.Contains(string(out), "damaged true") {
			t.Errorf("with %d files: %s", n, out)
		}
		if strings.Contains(string(out), "refused true") {
			refused++
		}
	}
	if refused == 0 {
		t.Fatal("no open was refused")
	}
	expect(t, open(t, s.conf.Dir), 100)
}
