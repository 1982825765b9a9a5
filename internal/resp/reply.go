package resp

import (
	"github.com/tidwall/redcon"

	"shardkv/internal/kv"
)

// ParseReply reads back one reply that a Writer wrote in RESP2.
func ParseReply(b []byte) kv.Reply {
	_, r := redcon.ReadNextRESP(b)
	switch {
	case r.Type == redcon.Integer:
		return kv.IntReply(r.Int())
	case r.Type == redcon.String:
		return kv.StatusReply(r.String())
	case r.Type == redcon.Error:
		return kv.ErrorReply(r.String())
	case r.Type == redcon.Bulk && r.Data != nil:
		return kv.BulkReply(r.Data)
	case r.Type == redcon.Array && r.Count >= 0:
		var items []kv.Reply
		for item := range r.ForEach {
			items = append(items, ParseReply(item.Raw))
		}
		return kv.Reply{Kind: kv.Array, Items: items}
	}
	return kv.Reply{}
}
