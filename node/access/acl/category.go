package acl

import (
	"slices"
	"strings"
)

// Category is a set of Redis's categories of commands.
type Category uint32

// AllCategories is @all.
const AllCategories = ^Category(0)

// categoryNames has the name of each bit, in the order in which Redis lists them.
var categoryNames = strings.Fields(`keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub
	admin fast slow blocking dangerous connection transaction scripting`)

// CategoryOf returns the categories with some names in any case. It leaves out unknown names.
func CategoryOf(names ...string) (c Category) {
	for _, name := range names {
		if i := slices.Index(categoryNames, strings.ToLower(name)); i >= 0 {
			c |= 1 << i
		}
	}
	return c
}

// Names returns the names of the categories, without the @.
func (c Category) Names() (names []string) {
	for i, name := range categoryNames {
		if c&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}
