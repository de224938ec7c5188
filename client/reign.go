package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/walle-log/walle/internal/statelog"
)

// Call appends a command of any size, waits until it is committed and applied here, and returns the result of its function
// in State.Commands. Concurrent calls are pipelined. Only the leader can call; other instances get ErrNotLeader. A name that
// the log has not enabled gives ErrNotEnabled.
//
// With ErrUnknown the command may be in the log, and then every instance applies it. With any other error it has no effect.
func (r *Replica) Call(ctx context.Context, name string, data []byte) (any, error) {
	g, err := r.leading()
	if err != nil {
		return nil, err
	}
	if err := r.checkCall(name); err != nil {
		return nil, err
	}
	return g.call(ctx, name, data)
}

// Propose is like [Replica.Call] for a command without a name, which State.Apply gets. Prefer Call: nothing keeps an older
// version of your program from misreading such a command.
func (r *Replica) Propose(ctx context.Context, command []byte) (any, error) {
	g, err := r.leading()
	if err != nil {
		return nil, err
	}
	if r.machine.state.Apply == nil {
		return nil, errNoApply
	}
	return g.call(ctx, "", command)
}

func (g *reign) call(ctx context.Context, name string, data []byte) (any, error) {
	last, err := g.submit(ctx, new(series), statelog.Frame(name, data)...)
	if err != nil {
		return nil, err
	}
	result, err := last.wait(ctx)
	if refused, ok := result.(refusal); ok {
		return nil, refused.err
	}
	return result, err
}

// Update is for a state that makes a change first and derives the command from it, as a database with transactions does.
// It calls change on the leader, under a valid lease, after all earlier commands were applied. No other command is
// proposed or applied until change returns. ctx limits only the wait for that turn. Update returns the error of change.
// So each commit takes a round trip of its own, while concurrent calls of Call share one.
//
// change calls commit for each command, and commit returns when that is durable. Apply is not called for it on this
// instance. If commit fails, change must undo its work; should the command be in the log after all, Apply gets it later.
// Whenever change cannot leave the state with exactly the commands for which commit succeeded, it must return an error
// that wraps ErrRebuild. The replica then stops leading, empties the state with Restore, and replays the log.
//
// Sync waits for that, but a read may have passed Sync or Confirm just before. So a state that uses ErrRebuild must
// refuse reads, under its own lock, from the failure until it is back at the position that it had.
func (r *Replica) Update(ctx context.Context, change func(commit func(command []byte) (Position, error)) error) error {
	g, err := r.leading()
	if err != nil {
		return err
	}
	if r.machine.state.Apply == nil {
		return errNoApply
	}
	if err := g.lock(ctx); err != nil {
		return err
	}
	defer g.unlock()
	if err := g.awaitApplied(ctx); err != nil {
		return err
	}
	m := r.machine
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := r.leading(); err != nil {
		return err
	}
	err = ErrRebuild // if change panics
	defer func() {
		if m.invalid = errors.Is(err, ErrRebuild); m.invalid {
			m.withdrawLocked()
			g.claim.retire(ErrRebuild)
			return
		}
		m.publishLocked()
	}()
	commands := new(series)
	err = change(func(command []byte) (Position, error) {
		at, err := g.commitLocked(commands, command)
		g.noteAppend(err)
		return at, err
	})
	return err
}

// reign is one period in which a replica leads, from the moment it has applied the whole log until its claim ends.
// It sends entries to the claim and to the machine in the same order.
//
// For example, Call takes the lock named turn, queues its command with the claim, adds a proposal to the channel
// proposals, and releases the lock. applyAll then waits for each proposal's commit in order, and applies it. The lock
// is not held during the commit, so concurrent calls are pipelined.
type reign struct {
	replica *Replica
	claim   *Claim

	turn      chan struct{} // a lock whose holder may append; it guards last
	last      *proposal
	proposals chan *proposal // sent and not yet applied; if it is full, submit blocks

	snapshotting chan struct{} // a lock that is held while a snapshot or checkpoint is taken
	shortage     shortage
	schedule     *schedule
	trimmer      *trimmer
	// The stream's first entry when guardSnapshot last found the stream covered by a snapshot.
	guarded atomic.Int64
}

// proposal is an entry on its way to the log and the machine.
type proposal struct {
	pending *Pending
	data    []byte

	done   chan struct{}
	result any
	err    error
}

func (p *proposal) wait(ctx context.Context) (any, error) {
	select {
	case <-p.done:
		return p.result, p.err
	case <-ctx.Done():
		return nil, unknown(context.Cause(ctx))
	}
}

const maxProposals = 4096

func newReign(r *Replica, claim *Claim) *reign {
	g := &reign{
		replica: r, claim: claim, turn: make(chan struct{}, 1), proposals: make(chan *proposal, maxProposals),
		snapshotting: make(chan struct{}, 1),
	}
	g.schedule, g.trimmer = newSchedule(g), newTrimmer(g)
	return g
}

// noteAppend records the outcome of an append, after the machine has consumed it.
func (g *reign) noteAppend(err error) {
	if lasted, refused := g.shortage.note(err); refused {
		g.trimmer.noteFull()
		g.schedule.noteFull(lasted, g.replica.machine.logged.bytes())
	}
	g.schedule.noteCommands()
}

// run returns after ctx has ended, when no callback of State runs any more.
func (g *reign) run(ctx context.Context) {
	var workers sync.WaitGroup
	workers.Go(g.applyAll)
	workers.Go(func() { g.schedule.run(ctx) })
	workers.Go(func() { g.trimmer.trimLater(ctx) })
	workers.Go(func() { g.trimmer.trimWhenFull(ctx) })
	workers.Go(func() { g.guardSnapshot(ctx) })
	if p, isPartition := g.replica.driver.(*partition); isPartition {
		workers.Go(func() { p.group.upgrader.serve(ctx, g) })
	}
	<-ctx.Done()
	_ = g.claim.resignSoon() // if this fails, the lease expires
	g.turn <- struct{}{}
	close(g.proposals)
	g.snapshotting <- struct{}{}
	g.trimmer.trimming <- struct{}{}
	workers.Wait()
}

func (g *reign) lock(ctx context.Context) error { return g.acquire(ctx, g.turn) }
func (g *reign) unlock()                        { <-g.turn }

// acquire takes a lock, unless the reign or ctx ends first.
func (g *reign) acquire(ctx context.Context, lock chan<- struct{}) error {
	select {
	case lock <- struct{}{}:
		return nil
	default:
	}
	select {
	case lock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-g.claim.Context().Done():
		return g.claim.whyInvalid()
	}
}

// awaitApplied waits until all proposals are applied, or have failed. The caller must hold g.turn.
func (g *reign) awaitApplied(ctx context.Context) error {
	if g.last == nil {
		return nil
	}
	select {
	case <-g.last.done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// submit appends entries with no other entries between them, and returns the proposal of the last one. After an
// error, the last entry was not sent.
func (g *reign) submit(ctx context.Context, s *series, entries ...[]byte) (*proposal, error) {
	if err := g.lock(ctx); err != nil {
		return nil, err
	}
	defer g.unlock()
	return g.submitInTurn(ctx, s, entries...)
}

// submitInTurn is like submit, for a caller that holds g.turn. It adds the enabled names to marks, because the names
// cannot change while that lock is held.
func (g *reign) submitInTurn(ctx context.Context, s *series, entries ...[]byte) (*proposal, error) {
	for _, data := range entries {
		if statelog.IsPlainMark(data) {
			data = statelog.WithNames(data, g.replica.machine.vocabulary.enabledNames())
		}
		pending, err := g.send(ctx, s, data)
		if err != nil {
			return nil, err
		}
		g.last = &proposal{pending: pending, data: data, done: make(chan struct{})}
		g.proposals <- g.last
	}
	return g.last, nil
}

// send is Claim.Send, except that neither a caller that gives up nor a full disk ends the claim.
func (g *reign) send(ctx context.Context, s *series, data []byte) (*Pending, error) {
	p := &Pending{
		values: [][]byte{data}, cost: int64(len(data)) + entryOverhead, ordered: true, series: s, done: make(chan struct{}),
	}
	return p, g.claim.enqueue(ctx, p)
}

func (g *reign) applyAll() {
	var broken error
	for p := range g.proposals {
		<-p.pending.done
		if p.err = p.pending.err; p.err == nil {
			if broken == nil {
				p.result, broken = g.replica.machine.consume(p.pending.position, p.pending.appended, p.data)
			}
			if broken != nil {
				g.replica.stop(broken)
				p.err = unknown(fmt.Errorf("it is in the log, but this replica has stopped: %w", broken))
			}
		}
		close(p.done)
		g.noteAppend(p.err)
	}
}

// commitLocked appends a command that the state has applied itself. The caller must hold g.turn and the machine's
// lock.
func (g *reign) commitLocked(s *series, command []byte) (Position, error) {
	var parts []*Pending
	var unsent error
	for _, data := range statelog.Frame("", command) {
		var part *Pending
		if part, unsent = g.send(context.Background(), s, data); unsent != nil {
			break
		}
		parts = append(parts, part)
	}
	m, err := g.replica.machine, error(nil)
	reached := m.at
	for _, part := range parts {
		<-part.done // this wait ends with the lease at the latest
		if err = part.err; err == nil {
			reached = part.position
		}
	}
	switch err = cmp.Or(unsent, err); {
	case err == nil:
		m.appliedLocked(reached, len(command))
		return reached, nil
	case hasCode(err, codeDiskFull) && !errors.Is(err, ErrUnknown):
		// The reign continues, and Sync must not wait for the parts that were appended before the log filled up.
		m.at = reached
	}
	return Position{}, err
}
