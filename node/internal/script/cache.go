package script

import (
	"container/list"
	"sync"
)

const (
	cacheBytes = 8 << 20 // of source; the compiled form takes several times as much
	entryBytes = 1 << 10
)

// Cache holds a node's most recently used scripts. The zero value works without peers.
type Cache struct {
	net   Network
	peers func() []string

	mu     sync.Mutex
	bySHA  map[string]*list.Element
	recent list.List
	bytes  int
}

// Compile returns the script with a source, and keeps it on this node.
func (c *Cache) Compile(source []byte) (*Script, error) {
	sha := digest(source)
	if s := c.get(sha); s != nil {
		return s, nil
	}
	s, err := compile(sha, string(source))
	if err == nil {
		c.put(s)
	}
	return s, err
}

func (c *Cache) get(sha string) *Script {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.bySHA[sha]
	if e == nil {
		return nil
	}
	c.recent.MoveToFront(e)
	return e.Value.(*Script)
}

func (c *Cache) put(s *Script) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bySHA == nil {
		c.bySHA = make(map[string]*list.Element)
	} else if c.bySHA[s.SHA] != nil {
		return
	}
	c.bySHA[s.SHA] = c.recent.PushFront(s)
	for c.bytes += entryBytes + len(s.source); c.bytes > cacheBytes; {
		oldest := c.recent.Remove(c.recent.Back()).(*Script)
		delete(c.bySHA, oldest.SHA)
		c.bytes -= entryBytes + len(oldest.source)
	}
}

func (c *Cache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent.Init()
	c.bySHA, c.bytes = nil, 0
}
