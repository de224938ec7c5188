package pgfront

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/sequencer"
)

// Outside of a transaction block, COPY appends groups of its own: a single one while its copyBuffer is atomic, and
// otherwise many, of which several may be in flight. After a failure, the stream has a prefix of the input.

// Groups of COPY are appended when they have so many bytes or rows.
const (
	copyGroupBytes = 512 << 10
	copyGroupRows  = 8192
)

// add adds an entry to the group, and starts to append the group when it is large.
func (in *copyIn) add(ctx context.Context, payload []byte) error {
	if in.buffer.mayEnd() && (in.own.bytes+len(payload) > maxGroupBytes || len(in.own.payloads) == maxGroupRows) {
		if err := in.endAtomicity(ctx); err != nil {
			return err
		}
	}
	if err := in.session.addRow(in.group, payload); err != nil {
		return in.explainFull(err)
	}
	in.group.noteGenerated(in.plan.given.identifier(nil))
	switch {
	case in.own.bytes < copyGroupBytes && len(in.own.payloads) < copyGroupRows:
		return nil
	case in.buffer.atomic:
		return in.buffer.reserve(ctx, in.session, &in.own, 0)
	}
	return in.append(ctx)
}

// endAtomicity appends the rows that were kept back in ordinary groups, like all that follow.
func (in *copyIn) endAtomicity(ctx context.Context) error {
	defer in.buffer.close()
	kept := in.own.payloads
	in.buffer.atomic, in.own.payloads, in.own.bytes = false, nil, 0
	for _, payload := range kept {
		if err := in.add(ctx, payload); err != nil {
			return err
		}
	}
	return nil
}

// mayConflict reports whether the sequencer can refuse a group because of its keys or versions. Unlike a failure, such a
// conflict does not stop the session's later appends.
func (p *copyPlan) mayConflict() bool {
	return p.desc.Schema.HasUniqueKey() || slices.Contains(p.given.places, p.given.version)
}

// append starts to append the group.
func (in *copyIn) append(ctx context.Context) error {
	in.session.server.turns.NoteLogUse(time.Now())
	in.session.life.turns.Pause() // the group may have to wait for those in flight
	if in.plan.mayConflict() {
		in.running.Wait() // or a refused group would leave a hole
	}
	if in.failure() != nil {
		return in.outcome()
	}
	in.groups++
	g, number, rows := in.own, in.groups, len(in.own.payloads)
	in.own = group{claim: g.claim, shared: g.shared, planned: g.planned, first: g.next(), payloads: make([][]byte, 0, min(rows, copyGroupRows))}
	in.running.Add(1)
	stream := in.plan.desc.ID
	disarm := context.AfterFunc(in.session.unlimited.over, func() { in.answered(number, int64(rows), errAbandoned(stream)) })
	answer := func(rows int, err error) {
		if disarm() {
			in.answered(number, int64(rows), err)
		}
	}
	if err := in.startGroup(ctx, &g, func(err error) { answer(rows, err) }); err != nil {
		answer(0, err)
		return in.outcome()
	}
	return nil
}

// startGroup starts to append g. Unless it returns an error, it calls done once.
func (in *copyIn) startGroup(ctx context.Context, g *group, done func(error)) error {
	s, c := in.session, g.claim
	s.meter.countGroup(g)
	if g.shared != nil {
		return s.shared.start(ctx, g, s.shared.request(g), func(r sequencer.Result) { done(r.Err) })
	}
	g.promised = true // groups in flight keep their order, or fail
	req := g.request(s.settings.AppendTimeout())
	return c.Note(c.Append(ctx, req, func(r engine.AppendResult) { done(s.claims.answered(c, r)) }))
}

// answered notes the outcome of a group. Any goroutine may call it.
func (in *copyIn) answered(number int, rows int64, err error) {
	defer in.running.Done()
	in.mu.Lock()
	defer in.mu.Unlock()
	switch {
	case err == nil:
		in.durable += rows
	case engine.KindOf(err) == engine.KindUnknown:
		in.unknown += rows
	}
	if err != nil && (in.failed == nil || number < in.failedGroup) {
		in.failed, in.failedGroup = err, number
	}
}

// outcome waits for the groups in flight, and returns the cause of a failure. The groups behind a refused one would leave
// a hole, and may say so before that one has its answer.
func (in *copyIn) outcome() error {
	in.running.Wait()
	return in.failure()
}

func (in *copyIn) failure() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.failed
}

// finish appends what is left, waits for all groups, and says how many rows are
// durable.
func (in *copyIn) finish(ctx context.Context, err error) error {
	s := in.session
	if in.group != &in.own {
		if err == nil {
			err = s.shared.checkInserted(ctx, in.start)
		}
		if err != nil {
			in.group.cut(in.start)
			return ended(ctx, err)
		}
		s.out.sendTag(countedTag("COPY", int64(len(in.group.payloads)-in.start)))
		return nil
	}
	if err == nil && !in.own.empty() {
		err = in.append(ctx)
	}
	s.life.turns.Pause()
	in.running.Wait() // until each append is answered, has timed out, or is given up: see unlimitedWaits
	s.meter.cost.Rows = int64(in.durable)
	if err == nil {
		err = in.failure()
	}
	if err != nil {
		in.warnPartial()
		told := *s.server.explain(ended(ctx, err))
		if told.Constraint != "" && told.Column == state.VersionColumn { // the current version stays at the end
			told.Detail = in.became() + " " + told.Detail
		} else {
			told.Detail = strings.TrimSpace(told.Detail + " " + in.became())
		}
		if in.failure() != nil && told.Code == s.server.explain(in.failure()).Code {
			told.Context = "" // the input has moved on since that group
		}
		if in.plan.desc.Schema.HasUniqueKey() && strings.Contains(told.Hint, "ON CONFLICT") {
			told.Hint += " That needs INSERT; for a file, use walle load --skip-existing."
		}
		if in.follows || in.durable+in.unknown > 0 {
			told.Hint = strings.TrimPrefix(told.Hint, nothingAppended)
		}
		return told.WithFact("rows_appended", in.durable).WithFact("rows_unknown", in.unknown)
	}
	s.batch.noteAppend()
	s.out.sendTag(countedTag("COPY", in.durable))
	return nil
}

// became says what is in the stream after an error. Nothing is in flight.
func (in *copyIn) became() string {
	if in.unknown == 0 {
		return fmt.Sprintf("Rows of the input that are in the stream: %d.", in.durable)
	}
	return fmt.Sprintf("Rows of the input that are surely in the stream: %d; of the next %d it is not known.", in.durable, in.unknown)
}
