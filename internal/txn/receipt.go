package txn

import (
	"encoding/binary"
	"errors"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// MaxReceipt bounds Receipt.Reply.
const MaxReceipt = 256 << 10

// Every replica logs and stores a receipt. To keep that in proportion to the writes, its reply may
// have receiptBytes, and receiptBytesPerWrite for each command that has written.
const (
	receiptBytes         = 2 << 10
	receiptBytesPerWrite = 2 << 10
)

// ErrReceipts refuses an attempt whose Commit cannot carry its receipts. Nothing has taken effect.
const ErrReceipts Refusal = "TRYAGAIN the transaction must run at its client's node"

// ErrConfined refuses a body that writes outside the shards of Tx.Confine.
const ErrConfined Refusal = "TRYAGAIN the transaction writes to other shards than its client's node expects"

// Receipt makes a body that another node has forwarded take effect once. That node chooses its
// place in a shard's dedup table, and the Commit stores the reply there. It needs cluster version 5.
type Receipt struct {
	ID    ID
	Shard shard.ID
	Stamp int64  // about the log time; the receipt is refused once that is shard.LaneTTL old
	Reply []byte // of the body
}

// FitsReceipt says whether a forwarded body may end with a reply. One without writes stores no receipt.
func (tx *Tx) FitsReceipt(reply []byte) bool {
	return tx.writes == 0 || len(reply) <= receiptBytes+tx.writes*receiptBytesPerWrite
}

// ShardsOf returns the shards of some keys, each once and in the order of the keys.
func ShardsOf(m shard.Map, keys []kv.Key) (shards []shard.ID) {
	for _, key := range keys {
		if s := m.Of([]byte(key.Name)); !slices.Contains(shards, s) {
			shards = append(shards, s)
		}
	}
	return shards
}

// Confine lets a forwarded body write only to the shards of some keys. If its outcome is in doubt,
// its sender can then go on using all other shards.
func (tx *Tx) Confine(keys []kv.Key) { tx.confined = ShardsOf(tx.a.cluster.Keys(), keys) }

// noteWrites keeps what FitsReceipt and Confine need to know of a command's writes.
func (tx *Tx) noteWrites(writes []kv.Write) {
	tx.writes += min(len(writes), 1)
	for i := range writes {
		if tx.confined != nil && !slices.Contains(tx.confined, tx.a.cluster.Keys().Of(writes[i].Key)) {
			tx.err = ErrConfined
		}
	}
}

// DropReply returns the step that removes a receipt's or a batch's reply from a shard's dedup table,
// once its sender has it. The step takes the next place of the lane, which the sender must skip.
// If the lane has gone further meanwhile, it does nothing.
func DropReply(place ID, s shard.ID) Step {
	place.Seq++
	return Step{Kind: Forget, ID: place, Shard: s}
}

// AddReceipt makes the Commit depend on a receipt's place being free, and fill it.
func (a *Attempt) AddReceipt(r Receipt) {
	a.receipts = append(a.receipts, r)
	a.keyBytes += len(r.Reply)
}

// TakesReceipt says whether a receipt is in the same group as those that the attempt has.
func (a *Attempt) TakesReceipt(r *Receipt) bool {
	return len(a.receipts) == 0 || a.cluster.Group(r.Shard) == a.cluster.Group(a.receipts[0].Shard)
}

// withReceiptKey adds a declared key to those of the commit, if none is in the group of the
// receipts. That group can then be the home, although the bodies have not used it.
func (a *Attempt) withReceiptKey(keys []*key) []*key {
	if len(a.receipts) == 0 {
		return keys
	}
	home := a.receipts[0].Shard
	gid := a.cluster.Group(home)
	if slices.ContainsFunc(keys, func(k *key) bool { return k.shard == home || a.cluster.Group(k.shard) == gid }) {
		return keys
	}
	for _, name := range a.declared {
		if k := a.keys[name]; k.shard == home {
			return append(keys, k)
		}
	}
	return keys
}

// receiptGroup returns the group of the receipts, which must be the home, or 0 if there are none.
func (a *Attempt) receiptGroup(keys []*key) (shard.GID, error) {
	if len(a.receipts) == 0 {
		return 0, nil
	}
	gid := a.cluster.Group(a.receipts[0].Shard)
	elsewhere := slices.ContainsFunc(a.receipts, func(r Receipt) bool { return a.cluster.Group(r.Shard) != gid })
	if elsewhere || a.needsParts(keys) || !slices.ContainsFunc(keys, func(k *key) bool { return a.cluster.Group(k.shard) == gid }) {
		return 0, ErrReceipts
	}
	return gid, nil
}

// Recalled is the outcome of a Recall that has found its receipt.
type Recalled struct{ Reply []byte }

func (*Recalled) Error() string { return "ERR the transaction has committed" }

// Fetch returns the reply of a forwarded body whose answer was lost. ErrConflict means that the body
// has not taken effect and never will. Otherwise the error is a *Doubt about writes to some shards.
func (r Receipt) Fetch(c Cluster, shards []shard.ID) ([]byte, error) {
	recall := Step{Kind: Recall, ID: r.ID, Shard: r.Shard, Stamp: r.Stamp}
	err := send(c, recall)
	if found, ok := errors.AsType[*Recalled](err); ok {
		return found.Reply, nil
	}
	if errors.Is(err, ErrConflict) {
		return nil, ErrConflict
	}
	return nil, &Doubt{Shards: shards, fence: recall}
}

// Append appends the encoding of r.
func (r *Receipt) Append(b []byte) []byte {
	b = binary.AppendUvarint(r.ID.Append(b), uint64(r.Shard))
	return wire.AppendBytes(binary.AppendVarint(b, r.Stamp), r.Reply)
}

// ReadReceipt reads what Append wrote. The reply aliases the input.
func ReadReceipt(r *wire.Reader) Receipt {
	receipt := Receipt{ReadID(r), shard.ReadID(r), r.Varint(), r.Bytes()}
	if len(receipt.Reply) > MaxReceipt {
		r.Fail("receipt of %d bytes", len(receipt.Reply))
	}
	return receipt
}
