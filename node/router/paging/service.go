package paging

import (
	"context"
	"encoding/binary"
	"errors"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/peercall"
	"shardkv/node/peers/rpc"
)

// op begins a request, and status an answer.
type (
	op     uint8
	status uint8
)

const (
	opOpen  op = 1
	opPage  op = 2
	opRenew op = 3
	opClose op = 4
)

const (
	statusOK        status = 0
	statusNotLeader status = 1
	statusFull      status = 2
	statusLost      status = 3
)

var errLost = errors.New("the pinned view is gone")

var pagesCall = peercall.New(transport.KindPages, peercall.Bytes, peercall.Bytes)

// Service holds the pins of this node, and reads from those of any.
type Service struct {
	net   peercall.Network
	group func(shard.GID) *group.Group
	pins  *pinTable
}

// New starts to serve other nodes, with so many pins at once. A pin is released with its replica at the latest.
func New(self string, pins int, net peercall.Network, group func(shard.GID) *group.Group) *Service {
	s := &Service{peercall.WithLoopback(self, net), group, newPins(pins)}
	pagesCall.Handle(s.net, s.serve)
	return s
}

// Opened is a Reader, or else the reason why the group does not serve the read.
type Opened struct {
	Reader *Reader
	Code   machine.Code
	Ask    shard.GID
}

// Open has the leader of a group pin a view for a read. Errors are as those of router.Sender.
func (s *Service) Open(ctx context.Context, node string, gid shard.GID, read group.Read) (Opened, error) {
	r, err := s.ask(ctx, node, read.Command.Append(wire.AppendUvarints([]byte{byte(opOpen)}, uint64(gid), uint64(read.Shard))))
	if err != nil {
		return Opened{}, err
	}
	id, o := r.Uvarint(), Opened{Code: machine.Code(r.Byte()), Ask: shard.ReadGID(r)}
	if o.Code == machine.OK {
		o.Reader = &Reader{service: s, node: node, id: id}
	}
	return o, r.Close()
}

func (s *Service) ask(ctx context.Context, node string, request []byte) (r *wire.Reader, err error) {
	answer, err := pagesCall.Ask(ctx, s.net, node, request)
	if err != nil {
		return nil, err
	}
	switch r = wire.NewReader(answer); status(r.Byte()) {
	case statusOK:
		return r, nil
	case statusNotLeader:
		return nil, &rpc.NotLeaderError{}
	case statusFull:
		return nil, rpc.ErrOverloaded
	}
	return nil, errLost
}

func (s *Service) serve(ctx context.Context, _ string, request []byte) ([]byte, error) {
	r := wire.NewReader(append([]byte(nil), request...)) // a pin keeps the command
	what := op(r.Byte())
	if what == opOpen {
		return s.serveOpen(ctx, r)
	}
	id, number := r.Uvarint(), r.Uvarint()
	if err := r.Close(); err != nil {
		return nil, err
	}
	answer := []byte{byte(statusOK)}
	switch what {
	case opPage:
		page, ok := s.pins.page(id, number)
		if !ok {
			return []byte{byte(statusLost)}, nil
		}
		answer = page.Append(answer)
	case opRenew:
		s.pins.Renew(id)
	case opClose:
		s.pins.Remove(id)
	default:
		return nil, errors.New("unknown request for pages")
	}
	return answer, nil
}

func (s *Service) serveOpen(ctx context.Context, r *wire.Reader) ([]byte, error) {
	gid, read := shard.ReadGID(r), group.Read{Shard: shard.ReadID(r)}
	if read.Command, _ = kv.ReadCommand(nil, r); r.Err() == nil && !read.Command.Has(kv.FlagPages) {
		r.Fail("%s has no pages", read.Command.Name())
	}
	if err := r.Close(); err != nil {
		return nil, err
	}
	g := s.group(gid)
	if g == nil {
		return []byte{byte(statusNotLeader)}, nil
	}
	var refusal group.ReadReply
	var err error
	id, full := s.pins.add(ctx, func() (pages source) {
		pages, refusal, err = g.ReadPaged(ctx, read)
		return pages
	})
	switch {
	case full:
		return []byte{byte(statusFull)}, nil
	case err != nil:
		return []byte{byte(statusNotLeader)}, ctx.Err()
	}
	answer := append(binary.AppendUvarint([]byte{byte(statusOK)}, id), byte(refusal.Code))
	return binary.AppendUvarint(answer, uint64(refusal.Ask)), nil
}
