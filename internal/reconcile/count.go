package reconcile

// Count is the number of voters that one member's configuration file asks for.
type Count struct {
	Voters   int  // 0: not known
	Explicit bool // false: the file leaves it to the default
}

// Agree returns the voter count that follows current, given the files of all live
// members. It changes only to a count that all name, and falls only if all state it.
func Agree(current int, files []Count) int {
	if len(files) == 0 {
		return current
	}
	for _, f := range files {
		if f.Voters == 0 || f.Voters != files[0].Voters || f.Voters < current && !f.Explicit {
			return current
		}
	}
	return files[0].Voters
}
