package node

import (
	"context"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// askAgain is the time between two tries of a question.
const askAgain = 200 * time.Millisecond

// ask is a question to the members of a stream. Only the owner of the stream's shard touches it.
type ask struct {
	id      replication.ClaimID
	stream  replication.StreamID
	config  replication.Configuration
	msg     replication.Message
	all     bool // every node has to answer, not only a majority
	answers Answers
	over    bool
	done    chan struct{} // closed when it has the answers it needs, or can't get them any more
}

// Answers are the answers to one question, by node.
type Answers map[replication.NodeID]replication.Envelope

// Took reports whether a node has answered without a refusal.
func (a Answers) Took(n replication.NodeID) bool {
	e, ok := a[n]
	_, refused := e.Msg.(replication.Refused)
	return ok && !refused
}

// Ask sends one request to every node of config, and collects the answers. It returns when a majority has answered
// without a refusal, when a majority has refused, when every node has answered, or when ctx ends. If the parameter all
// is true, a majority is not enough. Ask repeats the request to nodes that refuse or do not answer, so m must be
// harmless if it arrives twice, as Probe and Trim are.
func (n *Node) Ask(ctx context.Context, stream replication.StreamID, config replication.Configuration, m replication.Message, all bool) Answers {
	return n.AskAs(ctx, n.NewClaimID(), stream, config, m, all)
}

// NewClaimID returns a new id for one claim or question of this node.
func (n *Node) NewClaimID() replication.ClaimID {
	return replication.ClaimID{Node: n.config.Self, Nonce: n.config.Random()}
}

// AskAs is like Ask, but asks in the name of the given claim, so that a series of requests can belong together. An
// answer may then be a late one to an earlier request of that claim.
func (n *Node) AskAs(ctx context.Context, id replication.ClaimID, stream replication.StreamID, config replication.Configuration, m replication.Message, all bool) Answers {
	s := n.shardOf(stream)
	a := &ask{
		id:      id,
		stream:  stream,
		config:  config,
		msg:     m,
		all:     all,
		answers: make(Answers, len(config.Members)),
		done:    make(chan struct{}),
	}
	again := backoff.NewTicker(max(askAgain, n.config.Pace().Trips(1)/2))
	defer again.Stop()
	for open := s.inbox.putCall(func() { s.ask(a) }); open; {
		select {
		case <-again.C:
			open = s.inbox.putCall(func() { s.ask(a) })
		case <-a.done:
			return a.answers
		case <-ctx.Done():
			return s.finish(a)
		case <-s.stopped:
			return s.finish(a)
		}
	}
	return s.finish(a)
}

// finish ends the question a, and returns its answers.
func (s *shard) finish(a *ask) Answers {
	if !s.call(func() { s.endAsk(a) }) {
		<-s.stopped // after that the owner does not use a any more
	}
	return a.answers
}

// ask sends the question a to the members that have not answered. It also asks those that have refused, since they may
// have heard of the stream by now. Only the owner calls it.
func (s *shard) ask(a *ask) {
	if a.over {
		return
	}
	s.asks[a.id] = a
	for _, m := range a.config.Nodes() {
		if a.answers.Took(m) {
			continue
		}
		s.send(replication.Envelope{
			Stream: a.stream,
			Config: a.config.Number,
			From:   s.node.config.Self,
			To:     m,
			Claim:  a.id,
			Msg:    a.msg,
		})
	}
}

// askAnswered stores an answer. Only the owner calls it.
func (s *shard) askAnswered(a *ask, e *replication.Envelope) {
	if !a.config.Has(e.From) {
		return
	}
	a.answers[e.From] = *e
	if a.enough() {
		s.endAsk(a)
		close(a.done)
	}
}

// enough reports whether there is no need to wait for more answers.
func (a *ask) enough() bool {
	refused := func(n replication.NodeID) bool {
		_, answered := a.answers[n]
		return answered && !a.answers.Took(n)
	}
	return len(a.answers) == len(a.config.Nodes()) || !a.all && (a.config.Majority(a.answers.Took) || a.config.Majority(refused))
}

// endAsk ends the question a. Its answers are kept for the caller that asked.
func (s *shard) endAsk(a *ask) {
	a.over = true
	delete(s.asks, a.id)
}
