//go:build !linux

package procs

func letOthersFinish() {}

func askForHugePages() {}

type monitor struct{}

func restMonitor() *monitor { return nil }

func (*monitor) rest(bool) {}

func awaitPoll() {}

type crowd struct{}

func (*crowd) look(float64) {}

func (*crowd) keepOff(bool) {}
