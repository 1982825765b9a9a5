package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"shardkv/internal/tooling/harness"
)

// withKvrocks calls run with one Kvrocks that compresses every level with Snappy. It syncs its
// writes from its restart on; a sync for each record would make filling it take hours.
func (s *scene) withKvrocks(ctx context.Context, run func(subject) error) (err error) {
	dir, err := os.MkdirTemp(s.dir, "shardkv-kvrocks-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	addrs, err := harness.FreeAddrs("127.0.0.1", 1)
	if err != nil {
		return err
	}
	k := &kvrocks{program: s.kvrocks, dir: dir, addr: addrs[0], sync: "no"}
	defer func() { err = errors.Join(err, k.stop()) }()
	if err := k.start(); err != nil {
		return fmt.Errorf("start Kvrocks: %w", err)
	}
	k.sync = "yes"
	return run(subject{
		name: "Kvrocks", addrs: addrs, dirs: []string{dir}, start: k.start, stop: k.stop,
		pids:  func() []int { return []int{k.process.Process.Pid} },
		flush: func() error { return k.flush(ctx) },
	})
}

type kvrocks struct {
	program, dir, addr string
	sync               string    // for the next start
	process            *exec.Cmd // nil while stopped
}

func (k *kvrocks) start() error {
	host, port, err := net.SplitHostPort(k.addr)
	if err != nil {
		return err
	}
	cmd := exec.Command(k.program, "--bind", host, "--port", port, "--dir", k.dir,
		"--rocksdb.compression", "snappy", "--rocksdb.compression_start_level", "0", "--rocksdb.write_options.sync", k.sync)
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	k.process = cmd
	return harness.Await(readyBound, func(context.Context) error { return k.do("PING") })
}

func (k *kvrocks) stop() error {
	if k.process == nil {
		return nil
	}
	err := errors.Join(k.process.Process.Signal(syscall.SIGTERM), k.process.Wait())
	k.process = nil
	return err
}

func (k *kvrocks) flush(ctx context.Context) error {
	if err := k.do("FLUSHMEMTABLE"); err != nil {
		return err
	}
	return settle(ctx, filepath.Join(k.dir, "db", "*.sst"))
}

func (k *kvrocks) do(command string) error {
	c := harness.Client{Addr: k.addr}
	defer c.Close()
	_, _, err := c.Do(command)
	return err
}
