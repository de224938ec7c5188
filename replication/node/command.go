package node

import (
	"cmp"
	"slices"

	"github.com/walle-log/walle/replication"
)

// command is a request that a user of a Writer sends to the shard's owner.
type command struct {
	writer *Writer
	kind   commandKind

	// The following fields are set for an append.
	payloads [][]byte
	size     int64
	opts     AppendOptions
	done     func(replication.Reply)

	first  replication.EntryID       // for a trim
	reader replication.NodeID        // for Awaited
	config replication.Configuration // for a change of the members
}

type commandKind uint8

const (
	commandAppend commandKind = iota
	commandTrim
	commandConfigure
	commandRenew
	commandAwaited
	commandQuieten
	commandRelease
	commandDrop
	commandShed
)

// execute carries out a command. Only the owner calls it.
func (s *shard) execute(c *command) {
	w := c.writer
	if c.kind == commandAppend {
		s.propose(w, c)
		return
	}
	if w.over {
		return
	}
	s.pacing.expected = 0 // stop waiting for eager sessions, since that wait may hold back the replicas' answers to this command
	switch c.kind {
	case commandTrim:
		s.stepMachine(&w.slot, replication.TrimTo{First: c.first})
	case commandConfigure:
		s.stepMachine(&w.slot, replication.Configure{Config: c.config})
	case commandRenew:
		s.stepMachine(&w.slot, replication.Renew{})
	case commandAwaited:
		s.stepMachine(&w.slot, replication.Awaited{By: c.reader})
	case commandQuieten:
		s.stepMachine(&w.slot, replication.Quieten{})
	case commandRelease:
		s.stepMachine(&w.slot, replication.Close{Release: true})
	case commandDrop:
		s.drop(w, errDropped)
	case commandShed:
		s.drop(w, ErrShed)
	}
}

// propose gives one append to the machine. The caller gets its answer at the end of the round
// in which the machine replies.
func (s *shard) propose(w *Writer, c *command) {
	ref := w.waiting.add(waiter{done: c.done, size: c.size, began: s.now, pause: s.pacing.enter(c.opts.Pause)})
	s.pacing.count(w)
	if w.over {
		s.answer(w, replication.Reply{Ref: ref, Outcome: replication.NotApplied, Why: w.cause})
		return
	}
	if c.opts.Trace != nil {
		w.trace = c.opts.Trace
		w.trace.begin(s.now, c.opts.First, len(c.payloads))
	}
	deadline := replication.Never
	if c.opts.Timeout > 0 {
		deadline = s.now.Add(c.opts.Timeout)
	}
	next := w.machine.Next()
	s.stepMachine(&w.slot, replication.Propose{
		Ref:      ref,
		Payloads: c.payloads,
		First:    c.opts.First,
		Term:     c.opts.Term,
		Wall:     cmp.Or(c.opts.At, s.wall),
		Deadline: deadline,
		TooLarge: s.node.tooLarge(w.stream, c.size),

		UseReserve: c.opts.UseReserve,
	})
	if w.machine.Next() == next {
		return // refused
	}
	s.pacing.follow(w, s.now)
	if c.opts.Taken != nil {
		c.opts.Taken()
	}
}

// answer stores a reply of w.
func (s *shard) answer(w *Writer, r replication.Reply) {
	w.waiting.answer(r)
	s.notifyLater(w)
}

// notifyLater marks w, so that its callers get their answers at the end of the round.
func (s *shard) notifyLater(w *Writer) {
	if !w.answered {
		w.answered = true
		s.answered = append(s.answered, w)
	}
}

// drop stops w without a release.
func (s *shard) drop(w *Writer, why error) {
	s.stepMachine(&w.slot, replication.Close{})
	s.end(w, why, replication.CauseClosed)
}

// settleWriter publishes the status of w, and handles a claim that has begun to serve or has ended.
func (s *shard) settleWriter(w *Writer) {
	if w.over {
		return
	}
	s.countKept(w, w.machine.KeptBytes())
	if w.settled() {
		w.releaseUnknown()
	}
	if shed := w.window().setStuck(&w.flight, w.machine.Stuck(s.now)); shed {
		s.inbox.putCommand(command{writer: w, kind: commandShed})
	}
	switch w.machine.Phase() {
	case replication.Claiming:
		s.node.work.inherit(w, s.now)
		w.publish()
		w.place.keep(w.machine.Ticket())
		w.tellElected()
	case replication.Serving, replication.Releasing:
		w.publish()
		w.becomeReady()
	case replication.Closed:
		s.end(w, errReleased, replication.CauseClosed)
	case replication.Fenced:
		s.fail(w, replication.CauseFenced)
	case replication.Failed:
		s.fail(w, refusedCause(w.machine.Refusal()))
	}
}

// fail ends a claim that cannot succeed, because other claims hold the stream or because replicas are missing.
func (s *shard) fail(w *Writer, cause replication.Cause) {
	s.end(w, claimError(cause, w.machine.Refusal(), w.machine.RivalTerm()), cause)
}

// end ends a claim: its machine is not stepped any more. The outcome of appends that the
// machine has not answered is unknown.
func (s *shard) end(w *Writer, err error, cause replication.Cause) {
	w.over, w.cause = true, cause
	w.waiting.answerRest(replication.Reply{Outcome: replication.Unknown, Why: cause})
	s.notifyLater(w)
	delete(s.writers, w.id)
	s.node.work.claimEnded(w, s.now, cause)
	if s.serving[w.stream] == w {
		delete(s.serving, w.stream)
	}

	s.countKept(w, 0)
	w.releaseUnknown()
	// Otherwise w could stay first among the waiting writers, and block the others.
	w.window().setStuck(&w.flight, false)
	status := w.Status()
	status.Phase = w.machine.Phase()
	status.ValidUntil, status.LapsedAt = 0, w.machine.LapsedAt(s.now)
	w.setStatus(status, err)
	w.becomeReady()
	w.lose()
	w.machine = replication.Writer{} // free the entries, even if the caller keeps the handle
}

func (w *Writer) becomeReady() {
	if w.isReady {
		return
	}
	s := w.shard
	w.isReady, w.elected = true, nil // the function would keep its caller's memory alive
	s.claiming[w.stream] = slices.DeleteFunc(s.claiming[w.stream], func(other *Writer) bool { return other == w })
	if len(s.claiming[w.stream]) == 0 {
		delete(s.claiming, w.stream)
	}
	if !w.over {
		s.serving[w.stream] = w
	}
	w.known = w.machine.Term() == w.electedTerm && s.now < w.electedAt.Add(min(ElectionTime, w.lease)/4*3)
	close(w.ready)
}

// tellElected calls the function w.elected, once for each term that a majority has promised.
func (w *Writer) tellElected() {
	if term := w.machine.Term(); w.elected != nil && w.machine.Elected() && term != w.electedTerm {
		w.electedTerm, w.electedAt = term, w.shard.now
		w.elected()
	}
}
