package rpc

import (
	"encoding/binary"
	"slices"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

const (
	maxReads   = 4096    // of one call
	maxBatches = 4096    // of one call
	MaxKeys    = 1 << 20 // of one page
)

// AppendBatchReplies encodes the replies to forwarded writes.
func AppendBatchReplies(b []byte, replies []machine.BatchReply) []byte {
	b = binary.AppendUvarint(b, uint64(len(replies)))
	for _, reply := range replies {
		b = reply.Append(b)
	}
	return b
}

// ReadBatchReplies decodes the replies to forwarded writes.
func ReadBatchReplies(r *wire.Reader) []machine.BatchReply {
	n := Count(r, 4, maxBatches)
	replies := make([]machine.BatchReply, 0, n)
	for range n {
		replies = append(replies, machine.ReadBatchReply(r))
		if r.Err() != nil {
			return nil
		}
	}
	return replies
}

// AppendWitness encodes the term of the caller's replica.
func AppendWitness(b []byte, w consensus.Witness) []byte {
	return binary.AppendUvarint(wire.AppendString(b, w.Server), w.Term)
}

// ReadWitness decodes the term of the caller's replica.
func ReadWitness(r *wire.Reader) consensus.Witness {
	return consensus.Witness{Server: r.String(), Term: r.Uvarint()}
}

// AppendReads encodes forwarded reads.
func AppendReads(b []byte, gid shard.GID, reads []group.Read) []byte {
	b = binary.AppendUvarint(b, uint64(gid))
	b = binary.AppendUvarint(b, uint64(len(reads)))
	for _, read := range reads {
		b = read.Command.Append(binary.AppendUvarint(b, uint64(read.Shard)))
	}
	return b
}

// ReadReads decodes forwarded reads.
func ReadReads(r *wire.Reader) (shard.GID, []group.Read) {
	gid := shard.ReadGID(r)
	n := Count(r, 3, maxReads)
	reads := make([]group.Read, 0, n)
	args := make([][]byte, 0, n)
	for range n {
		read := group.Read{Shard: shard.ReadID(r)}
		read.Command, args = kv.ReadCommand(args, r)
		if r.Err() == nil && read.Command.IsWrite() {
			r.Fail("%s is no read", read.Command.Name())
		}
		reads = append(reads, read)
		if r.Err() != nil {
			return gid, nil
		}
	}
	return gid, reads
}

// AppendReadReplies encodes the replies to reads.
func AppendReadReplies(b []byte, replies []group.ReadReply) []byte {
	size := 256 // with room for a wave.Answer, so that appending it copies no reply
	for i := range replies {
		size += 3 + replies[i].Reply.Size()
	}
	b = binary.AppendUvarint(slices.Grow(b, size), uint64(len(replies)))
	for _, reply := range replies {
		b = append(b, byte(reply.Code))
		if reply.Code == machine.OK {
			b = reply.Reply.Append(b)
		} else {
			b = binary.AppendUvarint(b, uint64(reply.Ask))
		}
	}
	return b
}

// ReadReadReplies decodes the replies to reads.
func ReadReadReplies(r *wire.Reader) []group.ReadReply {
	n := Count(r, 1, maxReads)
	replies := make([]group.ReadReply, 0, n)
	for range n {
		reply := group.ReadReply{Code: readCode(r)}
		if reply.Code == machine.OK {
			reply.Reply = kv.ReadReply(r)
		} else {
			reply.Ask = shard.ReadGID(r)
		}
		replies = append(replies, reply)
		if r.Err() != nil {
			return nil
		}
	}
	return replies
}

// AppendPage encodes a page of keys.
func AppendPage(b []byte, page group.Page) []byte {
	b = binary.AppendUvarint(append(b, byte(page.Code)), uint64(page.Ask))
	b = wire.AppendBool(b, page.Done)
	b = binary.AppendUvarint(b, page.Next)
	b = binary.AppendUvarint(b, uint64(page.Num))
	b = binary.AppendUvarint(b, uint64(len(page.Keys)))
	for _, key := range page.Keys {
		b = wire.AppendBytes(b, key)
	}
	return b
}

// ReadPage decodes a page of keys.
func ReadPage(r *wire.Reader) group.Page {
	page := group.Page{Code: readCode(r), Ask: shard.ReadGID(r), Done: r.Bool(), Next: r.Uvarint(), Num: r.Int(1 << 40)}
	for range Count(r, 1, MaxKeys) {
		page.Keys = append(page.Keys, r.Bytes())
	}
	return page
}

// AppendPoint encodes a read index without Asked, which is the caller's time.
func AppendPoint(b []byte, p group.Point) []byte {
	return binary.AppendVarint(binary.AppendUvarint(binary.AppendUvarint(b, p.Epoch), p.Index), p.Clock)
}

// ReadPoint decodes a read index without Asked, which is the caller's time.
func ReadPoint(r *wire.Reader) group.Point {
	return group.Point{Epoch: r.Uvarint(), Index: r.Uvarint(), Clock: r.Varint()}
}

func readCode(r *wire.Reader) machine.Code {
	c := machine.Code(r.Byte())
	if !c.Known() {
		r.Fail("code %d", c)
	}
	return c
}
