//go:build !linux

package sstable

import "os"

func adviseRandomFile(*os.File) {}
