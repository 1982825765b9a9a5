package script

import (
	"cmp"
	"sync"

	"shardkv/node/peers/peercall"
)

const (
	cacheBytes     = 8 << 20  // of source
	loadedBytes    = 32 << 20 // of the sources that SCRIPT LOAD gave
	entryBytes     = 1 << 10
	compiledFactor = 8 // so many bytes of a parsed script count as one of source, if that is more
)

// Cache holds a node's most recently used scripts. It keeps the sources from SCRIPT LOAD apart,
// where no EVAL displaces them, since their clients may not be able to send them again.
// The zero value works without peers.
type Cache struct {
	Scheduler Scheduler // of all that the node runs

	net   peercall.Network
	peers func() []string

	mu       sync.Mutex
	compiled lru
	loaded   lru // of scripts that have only their source
}

// Compile returns the script with a source, and keeps it on this node.
func (c *Cache) Compile(source []byte) (*Script, error) {
	sha := digest(source)
	if s := c.get(sha); s != nil {
		return s, nil
	}
	s, err := compile(sha, string(source))
	if err != nil {
		return nil, err
	}
	return c.put(s), nil
}

// loadHere is Compile for SCRIPT LOAD.
func (c *Cache) loadHere(source []byte) (*Script, error) {
	s, err := c.Compile(source)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.loaded.put(&Script{SHA: s.SHA, source: s.source, weight: len(s.source)}, loadedBytes)
	return s, nil
}

// lookup returns a script of this node, which may have only its source, and whether it was loaded.
func (c *Cache) lookup(sha string) (s *Script, loaded bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	kept := c.loaded.get(sha)
	return cmp.Or(c.compiled.get(sha), kept), kept != nil
}

// findHere returns a script of this node that is ready to run, or nil.
func (c *Cache) findHere(sha string) *Script {
	s, _ := c.lookup(sha)
	if s != nil && s.program.Load() == nil {
		s, _ = c.Compile([]byte(s.source)) // It has compiled before.
	}
	return s
}

func (c *Cache) get(sha string) *Script {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.compiled.get(sha)
}

// put returns the script that is kept, which another request may have compiled first.
func (c *Cache) put(s *Script) *Script {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.compiled.put(s, cacheBytes)
}

func (c *Cache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.compiled.trim(0)
	c.loaded.trim(0)
}
