package pins

// Cost estimates the bytes on disk that only a pin keeps there.
type Cost struct {
	Size     int64 // of the store when it was pinned, which bounds the other two
	Held     int64 // of the rows that were overwritten or deleted since
	Deleted  int64 // of the latter alone
	Obsolete bool  // the store was closed, or a snapshot has replaced its rows
}
