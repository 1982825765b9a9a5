package dict

import "shardkv/internal/kv"

// large says whether the names and values might not fit one reply. Such a dict is listed in the
// order of its rows, since sorting takes memory. It depends on the header alone, so that HKEYS,
// HVALS and HGETALL agree.
func (d Dict) large() bool {
	framing := int64(kv.ReplyOverhead - nameOffset - 1) // beyond what a row has besides name and value
	if d.Type == kv.Hash {
		framing += kv.ReplyOverhead
	}
	return d.Bytes+d.Len*framing > kv.MaxReply-kv.ReplyOverhead
}

// Column makes an item of a reply from an entry, whose slices are valid during the call only.
type Column func(s *kv.Stage, name, value []byte) kv.Reply

// NameColumn is the name of an entry.
func NameColumn(s *kv.Stage, name, _ []byte) kv.Reply { return s.Bulk(name) }

func valueColumn(s *kv.Stage, _, value []byte) kv.Reply { return s.Bulk(payload(value)) }

// maxRepeats bounds a sample with repeats, whose size does not depend on the dict's.
const maxRepeats = 1 << 30

// ListSample is Sample for a reply of any size. Distinct entries come in the order of the rows.
func (d Dict) ListSample(kind kv.Kind, count int64, columns ...Column) kv.Reply {
	if count < -maxRepeats && d.Len > 0 {
		return d.Stage.Fail(kv.TextReplySize)
	} else if count < 0 {
		return d.listRepeats(kind, -count*min(d.Len, 1), columns)
	}
	s, total := d.Stage, d.count()
	count = min(count, total)
	items := count * int64(len(columns))
	return d.List(kv.Listing{Kind: kind, Most: count, Counted: true, Len: func() int64 { return items }, Fill: func(add func(kv.Reply)) {
		s.Expect(items)
		wanted, left := uint64(count), uint64(total)
		d.Each(func(name, value []byte) bool {
			if s.Rand(left) < wanted {
				for _, column := range columns {
					add(column(s, name, value))
				}
				wanted--
			}
			left--
			return wanted > 0
		})
	}})
}

// listRepeats draws its entries in batches, for which Sample chooses the cheaper way.
func (d Dict) listRepeats(kind kv.Kind, count int64, columns []Column) kv.Reply {
	s, items := d.Stage, count*int64(len(columns))
	batch := max((256<<10)/(max(d.Bytes, 0)/max(d.Len, 1)+kv.RowOverhead), 1)
	return d.List(kv.Listing{Kind: kind, Len: func() int64 { return items }, Fill: func(add func(kv.Reply)) {
		total := d.count()
		for left := count; left > 0 && !s.Failed(); left -= batch {
			for _, e := range d.sample(-min(left, batch), total) {
				for _, column := range columns {
					add(column(s, e.Name, e.Value))
				}
			}
		}
	}})
}
