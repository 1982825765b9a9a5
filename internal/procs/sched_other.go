//go:build !linux

package procs

func letOthersFinish() {}

func restMonitor() {}

func awaitPoll() {}
