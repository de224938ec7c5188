package question

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/replication"
)

// Node is the node on which an Asker runs. No method may block, or call the Asker.
type Node interface {
	// Send is like node.Transport.Send.
	Send(envelopes []replication.Envelope)
	// Question returns the replication.AskEnd for a stream.
	Question(stream replication.StreamID) replication.Message
	// Answer returns this node's answer to a question of any node, itself included.
	Answer(stream replication.StreamID, from replication.NodeID, m replication.AskEnd) Answer
	// IsNear reports whether another node is in the same region.
	IsNear(n replication.NodeID) bool
	// Timeout returns how long a question stays open. A question is never repeated.
	Timeout() time.Duration
}

// overdueAfter is when a question counts as overdue. It is longer than a round trip within a region.
const overdueAfter = 5 * time.Millisecond

// Asker sends the questions of one node, and answers the questions of other nodes. Any goroutine may call it. It keeps
// nothing of a stream between questions.
type Asker struct {
	self replication.NodeID
	node Node

	mu     sync.Mutex // guards what follows, and all rounds and polls
	nonce  uint64     // the nonce of the last poll that was sent
	next   map[memberSet]*round
	ahead  map[memberSet]*round // the round under way, which the round in next waits for
	open   map[uint64]*Poll     // by nonce
	debts  map[replication.NodeID]debt
	outbox []replication.Envelope
}

// debt records that a node owes an answer: the times of the first and the last question to it since its last answer.
type debt struct{ first, last time.Time }

// memberSet is a digest of the members of a stream. A collision only makes more questions leave together.
type memberSet uint64

func setOf(c replication.Configuration) (s memberSet) {
	for _, n := range c.Members {
		s = s*1_000_003 + memberSet(n)
	}
	return s
}

// round holds the questions that are sent together.
type round struct {
	members memberSet
	polls   []*Poll
	index   map[subject]*Poll
	open    int // how many of polls have not ended
	timer   *time.Timer
}

type subject struct {
	stream replication.StreamID
	config replication.ConfigNumber
}

// Target says which nodes to ask about a stream.
type Target struct {
	Stream replication.StreamID
	Config replication.Configuration
	// Writer is the writer's node, which is asked even if it is not a member. It is 0 if unknown.
	Writer replication.NodeID
}

// Poll is one question about one stream, which many readers may wait for.
type Poll struct {
	round  *round
	stream replication.StreamID
	nonce  uint64
	writer replication.NodeID   // 0 if it is not known
	nodes  []replication.NodeID // all nodes that may be asked
	far    []replication.NodeID // nodes that are asked only when the round is overdue
	spare  []replication.NodeID // like far, but also asked once the writer's answer fails to decide
	tally  Tally
	grace  *time.Timer // started when a majority has answered without deciding
	ended  chan struct{}
}

// New returns an Asker. nonce must be random, so that no answer to the node's previous process is counted.
func New(self replication.NodeID, n Node, nonce uint64) *Asker {
	return &Asker{
		self: self, node: n, nonce: nonce, next: make(map[memberSet]*round), ahead: make(map[memberSet]*round),
		open: make(map[uint64]*Poll), debts: make(map[replication.NodeID]debt),
	}
}

// Ask returns a poll for each target. Every answer in these polls was given after the call began (Q1).
func (a *Asker) Ask(targets ...Target) []*Poll {
	polls := make([]*Poll, len(targets))
	a.mu.Lock()
	defer a.mu.Unlock()
	for i, t := range targets {
		polls[i] = a.joinLocked(t)
		a.startNextLocked(polls[i].round.members)
	}
	return polls
}

// Wait returns the answers once they decide the question, no more are expected, or the question has timed out. If ctx
// ends first, it returns no answers. The caller must not change them.
func (p *Poll) Wait(ctx context.Context) Tally {
	select {
	case <-p.ended:
		return p.tally
	case <-ctx.Done():
		return Tally{Config: p.tally.Config}
	}
}

func (a *Asker) joinLocked(t Target) *Poll {
	members, about := setOf(t.Config), subject{t.Stream, t.Config.Number}
	r := a.next[members]
	if r == nil {
		r = &round{members: members, index: make(map[subject]*Poll)}
		a.next[members] = r
	}
	p := r.index[about]
	if p == nil {
		p = &Poll{round: r, stream: t.Stream, nodes: t.Config.Nodes(), ended: make(chan struct{})}
		p.tally = Tally{Config: t.Config, Answers: make([]Answer, 0, len(p.nodes))}
		r.index[about], r.polls = p, append(r.polls, p)
	}
	p.writer = t.Writer
	if t.Writer != 0 && !slices.Contains(p.nodes, t.Writer) {
		p.nodes = append(slices.Clip(p.nodes), t.Writer)
	}
	return p
}

// startNextLocked sends the waiting questions for a set of members, unless an earlier round is still under way (Q2).
func (a *Asker) startNextLocked(members memberSet) {
	r := a.next[members]
	if r == nil || a.ahead[members] != nil {
		return
	}
	a.ahead[members] = r
	go a.leave(r)
}

// leave sends a round. A message costs about as much as a small read, so it pays to share messages. leave therefore
// yields first, to let the sessions that are ready to run join the round. On an idle node, yielding takes no time.
func (a *Asker) leave(r *round) {
	runtime.Gosched()
	a.mu.Lock()
	defer a.sendAndUnlock()
	delete(a.next, r.members)
	r.open = len(r.polls)
	r.timer = a.after(overdueAfter, func() { a.overdueLocked(r) })
	for _, p := range r.polls {
		a.startLocked(p)
	}
}

func (a *Asker) startLocked(p *Poll) {
	a.nonce++
	p.nonce, a.open[a.nonce] = a.nonce, p
	question, nearSuffice := a.node.Question(p.stream), p.tally.Config.Majority(a.node.IsNear)
	writerSuffices := a.writerSufficesLocked(p)
	for _, n := range p.nodes {
		switch {
		case n == a.self:
		case nearSuffice && !a.node.IsNear(n):
			p.far = append(p.far, n)
		case writerSuffices && n != p.writer:
			p.spare = append(p.spare, n)
		default:
			a.askLocked(p, n, question)
		}
	}
	if slices.Contains(p.nodes, a.self) {
		a.countLocked(p, a.node.Answer(p.stream, a.self, replication.AskEnd{}))
	}
}

// writerSufficesLocked reports whether this node and the writer's node form a majority, and the writer's node has
// answered all earlier questions.
func (a *Asker) writerSufficesLocked(p *Poll) bool {
	_, owes := a.debts[p.writer]
	return p.writer != 0 && p.writer != a.self && !owes && a.node.IsNear(p.writer) &&
		p.tally.Config.Majority(func(n replication.NodeID) bool { return n == a.self || n == p.writer })
}

// askMoreLocked sends the question to the listed nodes, unless the poll has ended. It also empties the list.
func (a *Asker) askMoreLocked(p *Poll, nodes *[]replication.NodeID) {
	for _, n := range *nodes {
		if a.open[p.nonce] == p {
			a.askLocked(p, n, a.node.Question(p.stream))
		}
	}
	*nodes = nil
}

func (a *Asker) askLocked(p *Poll, n replication.NodeID, question replication.Message) {
	a.outbox = append(a.outbox, replication.Envelope{
		Stream: p.stream, Config: p.tally.Config.Number, From: a.self, To: n,
		Claim: replication.ClaimID{Node: a.self, Nonce: p.nonce}, Msg: question,
	})
	d, now := a.debts[n], time.Now()
	if d.first.IsZero() {
		d.first = now
	}
	a.debts[n] = debt{d.first, now}
}

// overdueLocked asks the remaining nodes too (Q3), and lets the next round leave.
func (a *Asker) overdueLocked(r *round) {
	for _, p := range r.polls {
		a.askMoreLocked(p, &p.spare)
		a.askMoreLocked(p, &p.far)
	}
	r.timer = a.after(a.node.Timeout(), func() {
		for _, p := range r.polls {
			a.endLocked(p)
		}
	})
	a.makeWayLocked(r)
}

func (a *Asker) makeWayLocked(r *round) {
	if a.ahead[r.members] == r {
		delete(a.ahead, r.members)
		a.startNextLocked(r.members)
	}
}

// countLocked adds an answer to a poll. If a majority's answers leave the last entries in doubt, the poll waits a
// moment for the other nodes. An answer from the writer, or from a member with a shorter log, would save the readers
// from waiting for a commit.
func (a *Asker) countLocked(p *Poll, answer Answer) {
	if p.tally.Of(answer.From) != nil {
		return
	}
	p.tally.Answers = append(p.tally.Answers, answer)
	switch majority := p.tally.IsMajority(); {
	case len(p.tally.Answers) == len(p.nodes), majority && p.tally.isDecided():
		a.endLocked(p)
	case !majority:
		return
	case p.grace == nil:
		p.grace = a.after(overdueAfter, func() { a.endLocked(p) })
	}
	a.makeWayLocked(p.round)
}

func (a *Asker) endLocked(p *Poll) {
	if a.open[p.nonce] != p {
		return
	}
	delete(a.open, p.nonce)
	close(p.ended)
	if p.grace != nil {
		p.grace.Stop()
	}
	p.round.open--
	if p.round.open == 0 {
		p.round.timer.Stop()
	}
}

// after calls f with the mutex held, once d has passed.
func (a *Asker) after(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() {
		a.mu.Lock()
		defer a.sendAndUnlock()
		f()
	})
}

func (a *Asker) sendAndUnlock() {
	defer a.mu.Unlock()
	if len(a.outbox) > 0 {
		a.node.Send(a.outbox)
		clear(a.outbox)
		a.outbox = a.outbox[:0]
	}
}

// Deliver takes the questions and answers among envelopes from other nodes, and ignores the rest.
func (a *Asker) Deliver(envelopes []replication.Envelope) {
	var replies []replication.Envelope
	for i := range envelopes {
		e := &envelopes[i]
		if m, ok := e.Msg.(replication.AskEnd); ok {
			own := a.node.Answer(e.Stream, e.From, m)
			replies = append(replies, replication.Envelope{
				Stream: e.Stream, Config: own.Config, From: a.self, To: e.From, Claim: e.Claim, Msg: own.End,
			})
		} else if answer, ok := AnswerIn(e); ok {
			a.receive(e.Claim.Nonce, answer)
		}
	}
	if len(replies) > 0 {
		a.node.Send(replies)
	}
}

func (a *Asker) receive(nonce uint64, answer Answer) {
	a.mu.Lock()
	defer a.sendAndUnlock()
	delete(a.debts, answer.From)
	if p := a.open[nonce]; p != nil {
		a.countLocked(p, answer)
		a.askMoreLocked(p, &p.spare)
	}
}

// Silence returns for how long a node has owed an answer. It is 0 if the node has not been asked lately, because one
// lost message proves little.
func (a *Asker) Silence(n replication.NodeID) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if d, owes := a.debts[n]; owes && time.Since(d.last) < a.node.Timeout() {
		return time.Since(d.first)
	}
	return 0
}
