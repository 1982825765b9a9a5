package reconcile

import "slices"

// Count is the number of voters that one member's configuration file asks for.
type Count struct {
	Voters   int  // 0: not known
	Explicit bool // false: the file leaves it to the default
}

// Auto is the Count of a file that says "auto". No other file has it, since the default is 3.
// To a node that does not know "auto" it is a count that never lowers another, which is true.
var Auto = Count{Voters: 1}

// Grown is the number of voters to which "auto" rises.
const Grown = 3

// Resolve returns the files with a number in the place of "auto".
func Resolve(files []Count, auto int) []Count {
	files = slices.Clone(files)
	for i := range files {
		if files[i] == Auto {
			files[i].Voters = auto
		}
	}
	return files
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
