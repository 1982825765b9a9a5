package node

import (
	"errors"
	"fmt"
	"time"

	"shardkv/internal/diag"
)

// A leadership may come back while the clients leave. Close hands it over
// again, unless the node has already taken this long to stop.
const stepDownAgainWithin = 3 * time.Second

// fail ends the node; only the first reason is kept.
func (n *Node) fail(err error) {
	select {
	case n.failed <- err:
	default:
	}
}

// Failed yields the reason why the node cannot go on.
func (n *Node) Failed() <-chan error { return n.failed }

// Close ends the node: leaderships and clients are handed over, then each
// part closes before what it calls. (The transport closes before the peers, who
// answer its calls.)
func (n *Node) Close() error {
	n.closed.Do(func() { n.err = n.close() })
	return n.err
}

func (n *Node) close() error {
	n.closing.Store(true) // balancers look elsewhere while the rest goes on
	diag.Record(n.log, diag.Host, "%s is stopping", n.cfg.Name)
	start := time.Now()
	hasSuccessors := n.started.Load() && !n.allEnd.Load()
	if hasSuccessors {
		n.departed.Do(n.handOver)
	}
	var errs []error
	if n.redis != nil {
		errs = append(errs, n.redis.Close())
	}
	if hasSuccessors {
		n.broker.SignOff(n.livePeers())
	}
	if hasSuccessors && time.Since(start) < stepDownAgainWithin {
		n.replicas.StepDown()
	}
	n.cancel()
	if n.http != nil {
		errs = append(errs, n.http.Close())
	}
	if n.broker != nil {
		n.broker.Close()
	}
	if n.router != nil {
		errs = append(errs, n.router.Close())
	}
	n.wg.Wait() // closes the replicas
	if n.list != nil {
		errs = append(errs, n.list.Close())
	}
	if n.trans != nil {
		errs = append(errs, n.trans.Close())
	}
	if n.peers != nil {
		errs = append(errs, n.peers.Close())
	}
	if n.dir != nil {
		errs = append(errs, n.dir.Close())
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("close: %w", err)
	}
	return nil
}
