package rediscopy

import (
	"context"
	"errors"
	"net"
)

// Sizes of the pages in which a collection is read.
const (
	pageSize     = 256 // elements, at first
	maxPageSize  = 1024
	pageBytes    = 1 << 20 // aimed at
	maxPageBytes = 4 << 20
	noLimit      = 0
)

var errTooLarge = errors.New("the reply is too large")

// tooLarge reports whether a reply has passed limitedConn's limit, or shardkv's.
func tooLarge(err error) bool {
	return errors.Is(err, errTooLarge) || hasCode(err, "ERR reply exceeds")
}

// limitedConn fails once the replies to one request pass a limit. The library reads a
// reply whole, and no command says beforehand how large a page will be.
type limitedConn struct {
	net.Conn
	limit, read int
}

func (c *limitedConn) Write(p []byte) (int, error) {
	c.read = 0
	return c.Conn.Write(p)
}

func (c *limitedConn) Read(p []byte) (int, error) {
	if c.read > c.limit {
		return 0, errTooLarge
	}
	n, err := c.Conn.Read(p)
	c.read += n
	return n, err
}

// pager reads pages of one collection from the source, and fits their length to the
// size of its elements.
type pager struct {
	copier
	count int // elements in the next page
	asked int // in the latest one
}

func (c copier) pager(k *key) *pager {
	if k.size > maxPageBytes {
		return &pager{copier: c, count: 4}
	}
	return &pager{copier: c, count: pageSize}
}

func (p *pager) read(ctx context.Context, ask func(count int) command) ([]any, error) {
	for {
		from := p.limited
		if p.asked = p.count; p.count == 1 {
			from = p.src
		}
		page, err := from.do(ctx, ask(p.count)...).Slice()
		if tooLarge(err) && p.count > 1 {
			p.count = max(1, p.count/8)
			continue
		}
		p.count = max(1, min(p.count*pageBytes/(command(page).size()+1), 4*p.count, maxPageSize))
		return page, err
	}
}
