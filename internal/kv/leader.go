package kv

// Leader is what a group's leader knows beside the log. Reads with FlagIdleTimes use it.
type Leader struct {
	Ahead int64     // ms by which its clock is ahead of the log time
	Polls PollTimes // optional
}

// PollTimes remembers when consumers last polled a stream in vain, which is not logged.
type PollTimes interface {
	Record(consumer uint64, logTime int64)
	Last(consumer uint64) int64 // 0 if it is not known
}
