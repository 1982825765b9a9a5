package execute

import (
	"context"
	"maps"
	"regexp"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/resp"
	"shardkv/node/messaging/gaps"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/redis/reply"
)

// publication reads PUBLISH or SPUBLISH with the right number of arguments.
func publication(args [][]byte) (outcome, error) {
	m := pubsub.Message{Channel: args[1], Payload: args[2]}
	if len(args[0]) == len("spublish") {
		m.Kind = pubsub.ShardChannel
	}
	if err := checkNames(m.Kind, m.Channel); err != nil {
		return outcome{}, err
	}
	return outcome{effects: effects{messages: []pubsub.Message{m}}, counts: true}, nil
}

// publish sends the messages of some items in order, a batch in each round trip.
func publish(broker *pubsub.Broker, items []item) {
	var batch []pubsub.Message
	var senders []*outcome
	size := 0
	send := func() {
		for i, n := range broker.Publish(batch...) {
			if senders[i].counts {
				senders[i].reply = reply.Int(n)
			}
		}
		batch, senders, size = batch[:0], senders[:0], 0
	}
	add := func(o *outcome) {
		for _, m := range o.messages {
			batch, senders, size = append(batch, m), append(senders, o), size+len(m.Channel)+len(m.Payload)
			if len(batch) == resp.BatchCommands || size >= resp.BatchBytes {
				send()
			}
		}
	}
	for _, it := range items {
		if k := it.call; k != nil {
			for i := 0; k.tx != nil && i < len(k.tx.queue); i++ {
				add(&k.tx.queue[i].outcome)
			}
			add(&k.outcome)
		}
	}
	if len(batch) > 0 {
		send()
	}
}

// loseMessages follows a commit in doubt. If it has committed, its messages are owed, and not even
// a repetition with ONCE sends them. So their subscribers are disconnected.
func (ch *chain) loseMessages() {
	var lost gaps.Loss
	add := func(messages []pubsub.Message) {
		for _, m := range messages {
			lost.Add(gaps.Channel{Name: string(m.Channel), Sharded: m.Kind == pubsub.ShardChannel}, 1)
		}
	}
	for _, it := range ch.items[:ch.ran] {
		if it.onData() || it.call.tx == nil { // A plain PUBLISH is told that it has not run.
			continue
		}
		if e := it.script(); e != nil && ch.forwarded && e.mayPublish() { // Only the other node knew the channels.
			lost = gaps.Loss{Num: 1, All: true}
		}
		add(it.call.messages)
		for _, queued := range it.call.tx.queue {
			add(queued.messages)
		}
	}
	if lost.Num != 0 {
		ch.conn.config.Broker.Lose(lost)
	}
}

var publishWord = regexp.MustCompile(`(?i)publish`)

// mayPublish also looks at the arguments, since Redisson passes the name of the command as one.
func (e *evalCall) mayPublish() bool {
	return publishWord.MatchString(e.source) || slices.ContainsFunc(e.args, func(arg []byte) bool {
		return len(arg) <= len("spublish") && publishWord.Match(arg)
	})
}

type channelName struct {
	kind pubsub.Kind
	name string
}

// publish is PUBLISH in a script. The message goes out after the commit, but the script
// needs its reply now, so the receivers of each channel are counted beforehand.
func (s *scope) publish(args [][]byte) kv.Reply {
	o, err := publication(args)
	if err != nil {
		return s.fail(err)
	}
	m := o.messages[0]
	if err := s.conn.config.Broker.CheckSize(m.Payload); err != nil {
		return s.fail(err)
	}
	s.hold(argsSize(args), argsSize(args))
	s.effects.messages = append(s.effects.messages, m)
	if s.receivers == nil {
		s.receivers = map[channelName]int{}
	}
	channel := channelName{m.Kind, string(m.Channel)}
	if _, counted := s.receivers[channel]; !counted {
		s.receivers[channel] = s.conn.config.Broker.Publish(pubsub.Message{Kind: m.Kind, Channel: m.Channel, DryRun: true})[0]
	}
	return reply.Int(s.receivers[channel])
}

// querySubscribers asks all nodes, and has the reply made of their counts.
func (c *conn) querySubscribers(q pubsub.Query, render func(counts map[string]int) kv.Reply) kv.Reply {
	if c.session.missedNode { // A pipeline waits once, and not for each of its queries.
		return reply.Error(pubsub.ErrIncomplete)
	}
	ctx, cancel := context.WithTimeout(c.session.ctx, 2*c.config.ScriptTimeout) // That is client.timeout.
	defer cancel()
	counts, err := c.config.Broker.Subscribers(ctx, q)
	c.session.missedNode = err == pubsub.ErrIncomplete
	if err != nil {
		return reply.Error(err)
	}
	return render(counts)
}

func listChannels(k pubsub.Kind) handler {
	return func(c *conn, args [][]byte) kv.Reply {
		q := pubsub.Query{Kind: k, Pattern: "*"}
		switch err := checkNames(pubsub.Pattern, args[2:]...); {
		case len(args) > 3:
			return reply.BadSubcommand(args)
		case err != nil:
			return reply.Error(err)
		case len(args) == 3:
			q.Pattern = string(args[2])
		}
		return c.querySubscribers(q, func(counts map[string]int) kv.Reply {
			return reply.List(slices.Sorted(maps.Keys(counts)), reply.Text)
		})
	}
}

func countSubscribers(k pubsub.Kind) handler {
	return func(c *conn, args [][]byte) kv.Reply {
		names := stringsOf(args[2:])
		return c.querySubscribers(pubsub.Query{Kind: k, Names: names}, func(counts map[string]int) kv.Reply {
			all := kv.ArrayOf()
			for _, name := range names {
				all.Items = append(all.Items, reply.Text(name), reply.Int(counts[name]))
			}
			return all
		})
	}
}

func (c *conn) countPatterns([][]byte) kv.Reply {
	q := pubsub.Query{Kind: pubsub.Pattern, Pattern: "*"}
	return c.querySubscribers(q, func(counts map[string]int) kv.Reply { return reply.Int(len(counts)) })
}
