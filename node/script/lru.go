package script

import "container/list"

// lru holds scripts in the order of their last use. The zero value is empty.
type lru struct {
	bySHA  map[string]*list.Element
	recent list.List
	bytes  int
}

func (l *lru) get(sha string) *Script {
	e := l.bySHA[sha]
	if e == nil {
		return nil
	}
	l.recent.MoveToFront(e)
	return e.Value.(*Script)
}

// put adds a script unless it has one with that SHA, and returns the one that it keeps.
func (l *lru) put(s *Script, limit int) *Script {
	if kept := l.get(s.SHA); kept != nil {
		return kept
	}
	if l.bySHA == nil {
		l.bySHA = make(map[string]*list.Element)
	}
	l.bySHA[s.SHA] = l.recent.PushFront(s)
	l.bytes += entryBytes + s.weight
	l.trim(limit)
	return s
}

// trim evicts the oldest scripts until the rest weigh no more than limit.
func (l *lru) trim(limit int) {
	for l.bytes > limit {
		oldest := l.recent.Remove(l.recent.Back()).(*Script)
		oldest.program.Store(nil)
		delete(l.bySHA, oldest.SHA)
		l.bytes -= entryBytes + oldest.weight
	}
}
