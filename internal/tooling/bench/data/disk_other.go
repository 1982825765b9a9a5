//go:build !linux

package main

import "errors"

var errNeedsLinux = errors.New("the scene cold needs Linux")

func evictFile(string) (int64, error) { return 0, errNeedsLinux }
func diskReads([]int) (int64, error)  { return 0, errNeedsLinux }
