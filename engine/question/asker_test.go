package question

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/replication"
)

// fakeNode is node 9, which has no replicas. Nodes above 10 are far away.
type fakeNode struct {
	mu   sync.Mutex
	sent []replication.Envelope
}

func (n *fakeNode) Send(envelopes []replication.Envelope) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sent = append(n.sent, envelopes...)
}

func (*fakeNode) Question(replication.StreamID) replication.Message { return replication.AskEnd{} }
func (*fakeNode) IsNear(n replication.NodeID) bool                  { return n < 10 }
func (*fakeNode) Timeout() time.Duration                            { return time.Second }
func (*fakeNode) Answer(replication.StreamID, replication.NodeID, replication.AskEnd) Answer {
	return Answer{From: 9}
}

// wantAsked checks to which nodes questions have gone since the last call, and returns them.
func (n *fakeNode) wantAsked(t *testing.T, want ...replication.NodeID) (sent []replication.Envelope) {
	t.Helper()
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	sent, n.sent = n.sent, nil
	if !slices.EqualFunc(sent, want, func(e replication.Envelope, to replication.NodeID) bool { return e.To == to }) {
		t.Fatalf("the questions are %v, want them for nodes %v", sent, want)
	}
	return sent
}

func on(stream replication.StreamID, members ...replication.NodeID) Target {
	return Target{Stream: stream, Config: replication.Configuration{Number: 1, Members: members}}
}

func answer(a *Asker, commit replication.EntryID, questions ...replication.Envelope) {
	for _, e := range questions {
		e.From, e.To, e.Msg = e.To, e.From, replication.End{Hosted: true, Flush: commit, Commit: commit}
		a.Deliver([]replication.Envelope{e})
	}
}

// Readers that come while a question is under way share the next one, and get none of the earlier answers.
func TestReadersShareNextQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := new(fakeNode)
		a := New(9, n, 0)
		early := a.Ask(on(1, 1, 2, 3))[0]
		first := n.wantAsked(t, 1, 2, 3)
		late := slices.Concat(a.Ask(on(1, 1, 2, 3)), a.Ask(on(1, 1, 2, 3)), a.Ask(on(2, 1, 2, 3)))
		n.wantAsked(t)
		a.Ask(on(3, 4))
		n.wantAsked(t, 4) // other members are not held up
		answer(a, 5, first[:2]...)
		second := n.wantAsked(t, 1, 2, 3, 1, 2, 3)
		answer(a, 5, first...)
		answer(a, 6, second...)
		for i, p := range append(late, early) {
			if got, want := p.Wait(t.Context()).Point(), replication.EntryID(6-i/3); got != want {
				t.Errorf("reader %d finds entry %d, want %d", i, got, want)
			}
		}
		time.Sleep(2 * time.Second)
		a.mu.Lock()
		defer a.mu.Unlock()
		if left := len(a.open) + len(a.next) + len(a.ahead); left > 0 {
			t.Errorf("%d polls and rounds are left", left)
		}
	})
}

// Another region is asked only when it is needed.
func TestFarMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := new(fakeNode)
		a := New(9, n, 0)
		a.Ask(on(1, 1, 2, 11))
		answer(a, 1, n.wantAsked(t, 1, 2)...)
		a.Ask(on(1, 1, 2, 11))
		answer(a, 1, n.wantAsked(t, 1, 2)[0])
		time.Sleep(2 * overdueAfter)
		n.wantAsked(t, 11)
		a.Ask(on(2, 1, 11, 12))
		n.wantAsked(t, 1, 11, 12)
	})
}

// memberNode is a fakeNode with replicas that end at entry 1.
type memberNode struct{ fakeNode }

func (*memberNode) Answer(replication.StreamID, replication.NodeID, replication.AskEnd) Answer {
	return Answer{From: 9, Config: 1, End: replication.End{Hosted: true, Flush: 1, Commit: 1}}
}

// A member asks only the writer, but a read never depends on that one node.
func TestWriterIsAskedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := new(memberNode)
		a := New(9, n, 0)
		target := on(1, 1, 2, 9)
		target.Writer = 2
		wantPoint := func(p *Poll, want replication.EntryID) {
			t.Helper()
			if tally := p.Wait(t.Context()); !tally.IsMajority() || tally.Point() != want {
				t.Errorf("the answers are %+v, want entry %d", tally.Answers, want)
			}
			time.Sleep(2 * overdueAfter)
			n.wantAsked(t)
		}
		p := a.Ask(target)[0]
		answer(a, 3, n.wantAsked(t, 2)...)
		wantPoint(p, 3)

		p = a.Ask(target)[0] // the writer has an entry that may be committed
		e := n.wantAsked(t, 2)[0]
		e.From, e.To, e.Msg = e.To, e.From, replication.End{Hosted: true, Flush: 2, Commit: 1}
		a.Deliver([]replication.Envelope{e})
		answer(a, 1, n.wantAsked(t, 1)...)
		wantPoint(p, 1)

		p = a.Ask(target)[0] // the writer has failed
		n.wantAsked(t, 2)
		time.Sleep(overdueAfter)
		answer(a, 4, n.wantAsked(t, 1)...)
		wantPoint(p, 4)
		a.Ask(target)
		n.wantAsked(t, 1, 2)
	})
}

func TestTally(t *testing.T) {
	type nodes = []replication.NodeID
	has := func(n replication.NodeID, config replication.ConfigNumber, flush replication.EntryID) Answer {
		return Answer{From: n, Config: config, End: replication.End{Hosted: true, Flush: flush}}
	}
	plain := replication.Configuration{Number: 5, Members: nodes{1, 2, 3}}
	moving := replication.Configuration{Number: 5, Members: nodes{4}, Old: nodes{1, 2, 3}}
	recovered := replication.Configuration{Number: 5, Members: nodes{1, 2, 3}, Recovered: 3}
	for name, c := range map[string]struct {
		Tally
		point replication.EntryID // 0 without a majority
	}{
		"the silent member may have it": {Tally{plain, []Answer{has(1, 5, 7), has(2, 4, 3)}}, 7},
		"only one has it":               {Tally{plain, []Answer{has(1, 5, 7), has(2, 5, 3), has(3, 5, 4)}}, 4},
		"the old members have it":       {Tally{moving, []Answer{has(1, 4, 7), has(2, 4, 7), has(4, 5, 0)}}, 7},
		"one survivor has it":           {Tally{recovered, []Answer{has(1, 3, 7), has(2, 3, 3), has(3, 3, 4)}}, 7},
		"no replica":                    {Tally{plain, []Answer{has(1, 5, 7), {From: 2}}}, 0},
		"newer members":                 {Tally{plain, []Answer{has(1, 5, 7), has(2, 6, 7)}}, 0},
		"a void replica":                {Tally{recovered, []Answer{has(1, 5, 7), has(2, 2, 9)}}, 0},
	} {
		if majority := c.IsMajority(); majority != (c.point > 0) || (majority && c.Point() != c.point) {
			t.Errorf("%s: the majority is %t and the point %d, want %d", name, majority, c.Point(), c.point)
		}
	}
}
