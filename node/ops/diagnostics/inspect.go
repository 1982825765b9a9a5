package diagnostics

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"shardkv/internal/diag"
	"shardkv/internal/kv"
	"shardkv/node/access/acl"
	"shardkv/node/access/rights"
	"shardkv/node/api"
	"shardkv/node/router"
)

const (
	pageElements = 50
	// pageBytes is about the most that is read for a page. Large elements make it shorter.
	pageBytes = 1 << 20
	// shownBytes of a name or a value are shown, and shownFields of a stream's entry.
	shownBytes  = 1 << 10
	shownFields = 50
	// stringPage is how many bytes of a string a page shows.
	stringPage = 4 << 10
)

// pager reads the values of one type.
type pager struct {
	length string // the command that counts the elements
	// page reads about count elements from a cursor on, which is "" at first.
	page func(r keyReader, cursor string, count int) (elements []diag.Element, next string, err error)
}

var pagers = map[string]pager{
	"string": {"STRLEN", keyReader.stringPage},
	"list":   {"LLEN", keyReader.listPage},
	"hash":   {"HLEN", keyReader.hashPage},
	"set":    {"SCARD", keyReader.setPage},
	"zset":   {"ZCARD", keyReader.zsetPage},
	"stream": {"XLEN", keyReader.streamPage},
}

// keyReader reads one key with the commands and the rights of a client.
type keyReader struct {
	key    string
	length int64
	run    func(words ...string) (kv.Reply, error)
}

// Inspect returns a key, without its location, and a page of its value. It reads with several
// commands, so a write in between may show in some of the figures only.
func (s *Service) Inspect(ctx context.Context, u *acl.User, db int, key, cursor string) (diag.Key, error) {
	if err := s.checkDB(db); err != nil {
		return diag.Key{}, err
	}
	if err := rights.Select(u, db); err != nil {
		return diag.Key{}, forbidden(err)
	}
	if err := u.CheckKeys(acl.Reads, []byte(key)); err != nil { // TYPE and its like ask for less
		return diag.Key{}, forbidden(err)
	}
	conn := s.cfg.Router.Conn()
	defer conn.Close()
	r := keyReader{key: key, run: func(words ...string) (kv.Reply, error) { return s.run(ctx, conn, u, db, words) }}

	kind, err := r.run("TYPE", key)
	if err != nil {
		return diag.Key{}, err
	}
	pager, exists := pagers[string(kind.Data)]
	if !exists {
		return diag.Key{}, api.NotFound("there is no key %.100q in database %d", key, db)
	}
	k := diag.Key{Key: key, KeyBase64: diag.Base64(key), DB: db, Type: string(kind.Data)}
	for figure, words := range map[*int64][]string{&k.Length: {pager.length, key}, &k.Bytes: {"MEMORY", "USAGE", key}, &k.TTL: {"PTTL", key}} {
		p, err := r.run(words...)
		if err != nil {
			return diag.Key{}, err
		}
		*figure = p.Int
	}

	r.length = k.Length
	count := int(min(max(pageBytes*k.Length/max(k.Bytes, 1), 1), pageElements))
	k.Elements, k.Next, err = pager.page(r, cursor, count)
	if err != nil && count > 1 { // Some elements may be too large to share a reply.
		k.Elements, k.Next, err = pager.page(r, cursor, 1)
	}
	if k.Elements == nil {
		k.Elements = []diag.Element{}
	}
	return k, err
}

func (s *Service) run(ctx context.Context, conn *router.Conn, u *acl.User, db int, words []string) (kv.Reply, error) {
	if err := rights.Run(u, words...); err != nil {
		return kv.Reply{}, forbidden(err)
	}
	cmd, err := kv.Parse(toArgs(words))
	if err != nil {
		return kv.Reply{}, api.Invalid("%v", err)
	}
	cmd.DB = kv.DBOf(db)
	p := conn.Do(ctx, []kv.Command{cmd}, router.Options{})[0]
	switch {
	case p.Kind != kv.Error:
		return p, nil
	case strings.HasPrefix(string(p.Data), "ERR"):
		return p, api.Invalid("%s: %s", words[0], p.Data)
	}
	return p, unavailable(string(p.Data))
}

func newElement(name, value []byte, limit int) diag.Element {
	e := diag.Element{Name: diag.Cut(string(name), limit), Value: diag.Cut(string(value), limit)}
	e.NameBase64 = diag.Base64(e.Name)
	e.ValueBase64 = diag.Base64(e.Value)
	e.Omitted = len(name) - len(e.Name) + len(value) - len(e.Value)
	return e
}

// pairs makes an element of each name and its value.
func pairs(items []kv.Reply) (elements []diag.Element) {
	for pair := range slices.Chunk(items, 2) {
		elements = append(elements, newElement(pair[0].Data, pair[1].Data, shownBytes))
	}
	return elements
}

// readRange runs a command that takes the first and the last index. It returns the first.
func (r keyReader) readRange(name, cursor string, count int, options ...string) (p kv.Reply, first int64, err error) {
	index, err := strconv.ParseUint(cmp.Or(cursor, "0"), 10, 62)
	if err != nil {
		return p, 0, api.Invalid("%.40q is not a cursor of this key: want an index", cursor)
	}
	first = int64(index)
	words := []string{name, r.key, number(first), number(first + int64(count) - 1)}
	p, err = r.run(append(words, options...)...)
	return p, first, err
}

// cursorAt returns the cursor for an index, or "" at the end.
func (r keyReader) cursorAt(index int64) string {
	if index >= r.length {
		return ""
	}
	return number(index)
}

func number(n int64) string { return strconv.FormatInt(n, 10) }

func (r keyReader) stringPage(cursor string, _ int) ([]diag.Element, string, error) {
	p, first, err := r.readRange("GETRANGE", cursor, stringPage+1) // one more shows whether a character would be split
	e := newElement([]byte(number(first)), p.Data, stringPage)
	e.Omitted = 0
	return []diag.Element{e}, r.cursorAt(first + int64(len(e.Value))), err
}

func (r keyReader) listPage(cursor string, count int) (elements []diag.Element, next string, err error) {
	p, first, err := r.readRange("LRANGE", cursor, count)
	for i, item := range p.Items {
		elements = append(elements, newElement([]byte(number(first+int64(i))), item.Data, shownBytes))
	}
	return elements, r.cursorAt(first + int64(count)), err
}

func (r keyReader) zsetPage(cursor string, count int) ([]diag.Element, string, error) {
	p, first, err := r.readRange("ZRANGE", cursor, count, "WITHSCORES")
	return pairs(p.Items), r.cursorAt(first + int64(count)), err
}

func (r keyReader) scan(name, cursor string, count int) (items []kv.Reply, next string, err error) {
	p, err := r.run(name, r.key, cmp.Or(cursor, "0"), "COUNT", strconv.Itoa(count))
	if err != nil {
		return nil, "", err
	}
	if next = string(p.Items[0].Data); next == "0" {
		next = ""
	}
	return p.Items[1].Items, next, nil
}

func (r keyReader) hashPage(cursor string, count int) ([]diag.Element, string, error) {
	items, next, err := r.scan("HSCAN", cursor, count)
	return pairs(items), next, err
}

func (r keyReader) setPage(cursor string, count int) (elements []diag.Element, next string, err error) {
	items, next, err := r.scan("SSCAN", cursor, count)
	for _, item := range items {
		elements = append(elements, newElement(item.Data, nil, shownBytes))
	}
	return elements, next, err
}

func (r keyReader) streamPage(cursor string, count int) (elements []diag.Element, next string, err error) {
	start := "-"
	if cursor != "" {
		start = "(" + cursor
	}
	p, err := r.run("XRANGE", r.key, start, "+", "COUNT", strconv.Itoa(count))
	for _, entry := range p.Items {
		fields := entry.Items[1].Items
		shown := min(len(fields), 2*shownFields)
		e := diag.Element{Name: string(entry.Items[0].Data), Fields: pairs(fields[:shown])}
		for _, item := range fields[shown:] {
			e.Omitted += len(item.Data)
		}
		elements = append(elements, e)
	}
	if len(elements) == count && (cursor != "" || int64(count) < r.length) {
		next = elements[count-1].Name
	}
	return elements, next, err
}
