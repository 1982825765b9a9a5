package topology

import (
	"context"
	"encoding/binary"
	"hash/fnv"
	"slices"
	"time"

	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/rpc"
)

// relayedReport is a report that the relay got from its node first-hand.
type relayedReport struct {
	Report
	age    time.Duration
	offset int64 // the node's wall clock less the relay's, ms
}

// fingerprint identifies a report apart from its clock and counters.
func (p Report) fingerprint() uint64 {
	p.Wall, p.askerRemoved, p.Replicas = 0, false, slices.Clone(p.Replicas)
	for i := range p.Replicas {
		r := &p.Replicas[i]
		r.Commit, r.Applied, r.Keys, r.Bytes = 0, 0, 0, 0
	}
	h := fnv.New64a()
	h.Write(p.Append(make([]byte, 0, 512)))
	return h.Sum64()
}

// append encodes r. If base is not 0, it is the position, from 1, of the caller's
// report with the same fingerprint, and only the counters follow.
func (r relayedReport) append(b []byte, base int) []byte {
	b = binary.AppendVarint(wire.AppendUvarints(b, uint64(base), uint64(r.age.Milliseconds())), r.offset)
	if base == 0 {
		r.askerRemoved = false // It is about the relay.
		return wire.AppendBytes(b, r.Report.Append(nil))
	}
	for _, is := range r.Replicas {
		b = wire.AppendUvarints(b, is.Commit, is.Applied, uint64(is.Keys), uint64(is.Bytes))
	}
	return b
}

func readRelayed(r *wire.Reader, known []Report) (list []relayedReport) {
	for r.Len() > 0 && r.Err() == nil && len(list) < maxNodes {
		base := r.Int(len(known))
		next := relayedReport{age: time.Duration(r.Int(int(relayAge.Milliseconds()))) * time.Millisecond, offset: r.Varint()}
		if base == 0 {
			var err error
			if next.Report, err = rpc.Decode(wire.NewReader(r.Bytes()), nil, ReadReport); err != nil {
				r.Fail("relayed report: %v", err)
			}
		} else {
			next.Report = readCounters(r, known[base-1])
		}
		list = append(list, next)
	}
	return list
}

func readCounters(r *wire.Reader, base Report) Report {
	base.Replicas = slices.Clone(base.Replicas)
	for i := range base.Replicas {
		is := &base.Replicas[i]
		is.Commit, is.Applied, is.Keys, is.Bytes = r.Uvarint(), r.Uvarint(), int64(r.Uvarint()), int64(r.Uvarint())
	}
	return base
}

// serveRelay answers with every recent first-hand report. The request has the
// fingerprints of the caller's reports.
func (p *Poller) serveRelay(_ context.Context, from string, r *wire.Reader, b []byte) ([]byte, error) {
	count := rpc.Count(r, 1, maxNodes)
	known := make(map[uint64]int, count)
	for i := range count {
		known[r.Uvarint()] = i + 1
	}
	if err := r.Close(); err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for id, s := range p.nodes {
		if age := now.Sub(s.at); id != from && id != p.self && !s.relayed && !s.failing && age <= relayAge {
			b = relayedReport{s.report, age, s.offset}.append(b, known[s.fingerprint])
		}
	}
	return b, nil
}

// askRelay returns the relay's reports. It returns none if the call fails.
func (p *Poller) askRelay(relay string) []relayedReport {
	p.mu.Lock()
	known := make([]Report, 0, len(p.nodes))
	req := binary.AppendUvarint(rpc.NewRequest(binary.MaxVarintLen64*(len(p.nodes)+1)), uint64(len(p.nodes)))
	for _, s := range p.nodes {
		known, req = append(known, s.report), binary.AppendUvarint(req, s.fingerprint)
	}
	p.mu.Unlock()
	ctx, cancel := context.WithTimeout(p.Tasks.Ctx, pollTimeout)
	defer cancel()
	r, err := rpc.Unwrap(p.Endpoint.Net.Ask(ctx, relay, transport.KindRelay, req))
	list, err := rpc.Decode(r, err, func(r *wire.Reader) []relayedReport { return readRelayed(r, known) })
	if err != nil {
		return nil
	}
	return list
}

// pollRelay takes the relay's reports, and polls the nodes that it has none of.
func (p *Poller) pollRelay(relay string) {
	asked := time.Now()
	list := p.askRelay(relay)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.relaying = false
	covered := make(map[string]bool, len(list))
	for _, r := range list {
		s, via := p.nodes[r.Node], p.nodes[relay]
		if s == nil || via == nil || p.direct(s, relay) {
			continue
		}
		covered[r.Node] = true
		if at := asked.Add(-r.age); at.After(s.at) {
			p.take(s, r.Report)
			s.at, s.offset = at, via.offset+r.offset
		}
		s.relayed, s.slow = true, false
	}
	var extra []*nodeState
	for id, s := range p.nodes {
		if !covered[id] && time.Since(s.polled) >= pollEvery/2 {
			extra = append(extra, s)
		}
	}
	p.startExtraPolls(extra)
	p.rebuild()
}
