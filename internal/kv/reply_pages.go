package kv

import (
	"encoding/binary"
	"iter"
	"slices"

	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// A page ends at either bound, so that it takes little memory and little time. In bytes.
const (
	pageBytes = 256 << 10
	pageScan  = 1 << 20
)

const textListChanged = "ERR internal error: a reply does not have the length that it announced"

// Page is a part of a reply of any size. Before the Head, a page may have nothing at all.
type Page struct {
	// Head begins the reply, or is all of it. Its last aggregate, at any depth, is empty and
	// stands for Len items. An empty Bulk stands for Len bytes, of which the items are pieces.
	// An Error may also come later, and then breaks the reply off.
	Head  *Reply
	Len   int64
	Items []Reply // the next of those items; pairs are not split
	Last  bool
}

// ItemsAhead bounds the items that are allocated at once, since a read may still be refused for its size.
const ItemsAhead = 1024

// Listing is the part of a read's reply that grows with a collection.
type Listing struct {
	Kind Kind
	Most int64        // elements of the collection that it may show
	Len  func() int64 // of its items; if nil, Fill runs once more to count them
	Fill func(add func(Reply))

	Counted bool // Len needs no scan
}

// pager is the state of a stage that delivers its reply in pages.
type pager struct {
	yield   func(Page) bool
	listing *Listing
	page    Page
	scanned int // when the last page ended
}

// Paged says whether the reply is delivered in pages, so that List returns no items.
func (s *Stage) Paged() bool { return s.pager != nil }

// Pageable says whether a reply beyond MaxReply is, or would then be, delivered in pages.
func (s *Stage) Pageable() bool { return s.pageable || s.Paged() }

// List returns the aggregate of a listing, which must end the reply. The command needs FlagPages.
func (c *Collection) List(l Listing) Reply {
	s, p := c.Stage, Reply{Kind: l.Kind}
	if s.Paged() {
		s.pager.listing = &l
		return p
	}
	if l.Counted {
		p.Items = slices.Grow(p.Items, int(min(max(l.Len(), 0), ItemsAhead)))
	}
	l.Fill(func(item Reply) { p.Items = append(p.Items, item) })
	// Few reads can have the full room at once. One that would probably pass it does not queue for it.
	if s.err == textNoRoom && s.pageable && s.allowed >= MediumRoom && min(l.Most, c.Len)*(c.Bytes/max(c.Len, 1)+ReplyOverhead) > MaxReply {
		s.err = TextReplySize
	}
	return p
}

// Pages executes a read whose command has FlagPages. The view must not change meanwhile.
func Pages(v View, c Command, now int64) iter.Seq[Page] {
	return func(yield func(Page) bool) {
		c.Room = 0
		x := call{view: v, Op: c.Op, DB: c.DB, Args: c.Args, Now: now, Version: version.Latest, Limits: latest}
		if c.Op == OpGet {
			x.stringPages(yield)
			return
		}
		s := x.stage(c)
		s.pager = &pager{yield: yield}
		head, _ := s.run(c.Op.Spec())
		if l := s.pager.listing; l != nil && !s.Failed() {
			s.fillPages(head, l)
		} else {
			s.pager.page.Head = &head
		}
		if s.Failed() {
			s.pager.page = Page{Head: new(ErrorReply(s.err))}
		}
		s.pager.page.Last = true
		s.turnPage()
	}
}

// stringPages is GET.
func (x call) stringPages(yield func(Page) bool) {
	v, found := x.view.Get(x.DB, x.Args[0])
	if !found || v.Type != Paged || Expired(v, x.Now) {
		reply, _ := Exec(x.view, x.command(), x.Now)
		yield(Page{Head: &reply, Last: true})
		return
	}
	page := Page{Head: new(BulkReply(nil)), Len: v.StringSize()}
	for at := int64(0); ; at, page = at+pageBytes, (Page{}) {
		c := x.openString(x.Args[0], v)
		page.Items, page.Last = []Reply{BulkReply(c.ReadAt(at, at+pageBytes))}, at+pageBytes >= v.StringSize()
		if c.Stage.Failed() {
			page = Page{Head: new(ErrorReply(c.Stage.err)), Last: true}
		}
		if !yield(page) || page.Last {
			return
		}
	}
}

func (s *Stage) fillPages(head Reply, l *Listing) {
	p, left := s.pager, int64(0)
	if l.Len != nil {
		left = l.Len()
	} else {
		l.Fill(func(Reply) { left, s.held, s.items = left+1, 0, 0 })
	}
	p.page.Head, p.page.Len = &head, left
	l.Fill(func(item Reply) {
		if left--; left < 0 {
			s.Fail(textListChanged)
		}
		p.page.Items = append(p.page.Items, item)
		paired := l.Kind == Map || l.Kind == Pairs
		if s.held+s.items*itemMemory >= pageBytes && !(paired && len(p.page.Items)%2 == 1) && !s.Failed() {
			s.turnPage()
		}
	})
	if left > 0 {
		s.Fail(textListChanged)
	}
}

// turnPage hands the page over. If nobody wants another, the command fails, which ends its scans.
func (s *Stage) turnPage() {
	p := s.pager
	if p.yield != nil && !p.yield(p.page) {
		p.yield = nil
		s.Fail("ERR the reply was abandoned")
	}
	p.page, p.scanned, s.held, s.items = Page{}, s.scanned, 0, 0
}

// checkPage ends a page that has scanned enough. A scan is never inside a pair.
func (s *Stage) checkPage() {
	if s.scanned-s.pager.scanned >= pageScan && !s.Failed() {
		held, items := s.held, s.items
		if s.turnPage(); s.pager.listing == nil { // the handler still gathers its whole reply
			s.held, s.items = held, items
		}
	}
}

// Append appends the encoding of p.
func (p Page) Append(b []byte) []byte {
	if b = wire.AppendBool(wire.AppendBool(b, p.Last), p.Head != nil); p.Head != nil {
		b = binary.AppendUvarint(p.Head.Append(b), uint64(p.Len))
	}
	return ArrayOf(p.Items...).Append(b)
}

// ReadPage reads what Append wrote. The result aliases the input.
func ReadPage(r *wire.Reader) Page {
	p := Page{Last: r.Bool()}
	if r.Bool() {
		p.Head, p.Len = new(ReadReply(r)), int64(r.Int(1<<40))
	}
	p.Items = ReadReply(r).Items
	return p
}
