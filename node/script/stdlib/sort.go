package stdlib

import "shardkv/node/script/lua"

// sorter is a median-of-three quicksort that compares and swaps in the order of Lua 5.1's.
// With any other algorithm, items that compare as equal would end up elsewhere than in Redis.
type sorter struct {
	t     *lua.Thread
	tab   *lua.Table
	order *lua.Function // nil: the operator <
}

func sort(t *lua.Thread) int {
	s := sorter{t: t, tab: t.TableArg(1)}
	if t.Arg(2) != nil {
		s.order = lua.TypedArg[*lua.Function](t, 2)
	}
	s.sort(1, t.Len(s.tab))
	return 0
}

func (s sorter) less(a, b lua.Value) bool {
	if s.t.Step(1); s.order == nil {
		return s.t.Less(a, b, false)
	}
	return lua.Truth(s.t.Call(s.order, a, b))
}

func (s sorter) swap(i, j int) {
	a, b := s.tab.Item(i), s.tab.Item(j)
	s.t.SetItem(s.tab, i, b)
	s.t.SetItem(s.tab, j, a)
}

// arrange swaps two items if they are out of order, and says so.
func (s sorter) arrange(i, j int) bool {
	if !s.less(s.tab.Item(j), s.tab.Item(i)) {
		return false
	}
	s.swap(i, j)
	return true
}

func (s sorter) sort(low, high int) {
	for low < high {
		if s.arrange(low, high); high-low == 1 {
			return
		}
		middle := (low + high) / 2
		if s.less(s.tab.Item(middle), s.tab.Item(low)) {
			s.swap(middle, low) // with holes, the order of the two stores shows in the length
		} else {
			s.arrange(middle, high)
		}
		if high-low == 2 {
			return
		}
		// Recursion on the smaller part keeps the depth logarithmic.
		if pivot := s.partition(low, middle, high); pivot-low < high-pivot {
			s.sort(low, pivot-1)
			low = pivot + 1
		} else {
			s.sort(pivot+1, high)
			high = pivot - 1
		}
	}
}

// partition splits the items around the one in the middle, and returns where that one ends up.
func (s sorter) partition(low, middle, high int) int {
	pivot := s.tab.Item(middle)
	s.t.Push(pivot) // it stays in use even if the order function removes it from the table
	s.swap(middle, high-1)
	for i, j := low+1, high-2; ; i, j = i+1, j-1 {
		for ; s.less(s.tab.Item(i), pivot); i++ {
			s.check(i <= high)
		}
		for ; s.less(pivot, s.tab.Item(j)); j-- {
			s.check(j >= low)
		}
		if j < i {
			s.swap(high-1, i)
			s.t.Drop(1)
			return i
		}
		s.swap(i, j)
	}
}

func (s sorter) check(inRange bool) {
	if !inRange {
		s.t.Errorf("invalid order function for sorting")
	}
}
