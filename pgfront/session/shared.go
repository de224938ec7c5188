package session

import (
	"cmp"
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	rowformat "github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// A shared stream takes appends from all sessions, without claims. Its rows are buffered in the transaction's group
// like any others, but the group goes to the stream's sequencer, which alone knows what ids and versions they get.
//
//	shared_insert.go   applies the ON CONFLICT of an INSERT
//	shared_trial.go    asks the sequencer about their conflicts before the commit
//	shared_skipped.go  lets a transaction name a second stream, if ON CONFLICT skips the rows for one
//	shared_marks.go    makes other transactions with the same keys wait until then
//	protocol.go        lets statements that arrive together share that round trip
//	shared_pending.go  shows the buffered rows to the transaction's queries
//	shared.go          hands the group over to the sequencer
//	pipeline.go        decides when appends go on after a failure
//	presence.go        drops a group whose client has long been gone; SETTLE STREAM waits for that
//	reply_results.go   writes the results that had to wait for the outcome
//	shared_errors.go   says why a group was refused

// SharedStreams are the shared streams to which a session has appended.
type SharedStreams struct {
	session   *Session
	sequencer *sequencer.Session                     // nil before the first append
	last      map[replication.StreamID]*atomic.Int64 // the session's last entry in each stream; 0 if there is none
	latest    atomic.Int64                           // the session's last entry in any shared stream
	marks     blockMarks

	outlivesClient bool // a COPY has begun to append, so its other groups do not expire: see presence.go

	expectedID string            // the setting shared_stream_id, which each append checks twice
	writerName string            // the setting shared_writer
	writer     *sequencer.Writer // nil if writerName is empty
}

// SharedStream is a shared stream as a statement has found it.
type SharedStream struct {
	desc       state.Desc
	name       string        // the name that the sequencer knows, even if the transaction has renamed the stream
	isAdmitted bool          // a draft's commit has checked the permit and the quota, so skip those checks
	permit     access.Permit // the right to append; the session's goroutine owns it
	last       *atomic.Int64 // its element of SharedStreams.last
	// The writer that shared_writer named when the statement ran. A RESET may precede the commit.
	writer *sequencer.Writer
}

func (to *SharedStream) mayAppend() error {
	_, err := to.authority()
	return err
}

// authority checks the permit, and returns what the sequencer needs to check it again.
func (to *SharedStream) authority() (sequencer.Authority, error) {
	if to.isAdmitted {
		return sequencer.Authority{}, nil
	}
	return to.permit.Authority()
}

// open prepares the session for appends to a stream, in the name of its current role.
func (all *SharedStreams) open(desc *state.Desc) *SharedStream {
	s := all.session
	if all.sequencer == nil {
		all.sequencer, all.last = s.node.cfg.Sequencer.NewSession(), make(map[replication.StreamID]*atomic.Int64)
		all.sequencer.Admit = (&presence{session: s}).check
		all.sequencer.Advanced = s.life.Progress().Send
	}
	if all.last[desc.ID] == nil {
		all.last[desc.ID] = new(atomic.Int64)
	}
	return &SharedStream{desc: *desc, name: s.tx.draft.committedName(desc), permit: s.access.PermitInTransaction(desc, rights.Insert),
		last: all.last[desc.ID], writer: all.writer}
}

// OpenGroup prepares the transaction's group for rows of a shared stream. The parameter kept is the result of an
// earlier call for the same desc, or nil.
func (all *SharedStreams) OpenGroup(desc *state.Desc, kept *SharedStream) (*SharedStream, error) {
	return all.openGroup(all.session.tx.GroupOf(desc.ID), desc, kept)
}

func (all *SharedStreams) openGroup(g *Group, desc *state.Desc, kept *SharedStream) (*SharedStream, error) {
	s := all.session
	if err := all.mustBeExpected(desc); err != nil { // the setting may change before the commit
		return kept, err
	}
	if err := s.tx.draft.mustFit(desc); err != nil {
		return kept, err
	}
	if kept == nil || !s.access.IsCurrent(&kept.permit) || kept.writer != all.writer {
		kept = all.open(desc)
	}
	return kept, g.openShared(kept, s.tx.statementTime)
}

// Admit returns an error if the client of an open group seems to be gone: see presence.go.
func (all *SharedStreams) Admit(ctx context.Context) error { return all.sequencer.Admit(ctx) }

// lastEntry returns the last entry that the session has appended to a shared stream, or to any shared stream if the id
// is 0.
func (all *SharedStreams) lastEntry(stream replication.StreamID) (id int64, ok bool) {
	if stream == 0 {
		id = all.latest.Load()
	} else if last := all.last[stream]; last != nil {
		id = last.Load()
	}
	return id, id != 0
}

// rowRule says what happens to a row of a shared stream if its key or its version exists.
type rowRule struct {
	onConflict sequencer.OnConflict
	given      rowformat.Set // see sequencer.Request
	counted    bool          // the row had ON CONFLICT, and the client was told that it was inserted
	skipped    bool          // a trial has skipped the row, so queries do not show it
}

// request returns the request for the rows of g.
func (all *SharedStreams) request(g *Group) sequencer.Request {
	req := sequencer.Request{Stream: g.shared.desc.ID, Name: g.shared.name, Rows: g.payloads, Planned: g.planned,
		Timeout: all.session.settings.AppendTimeout(), Unchanged: g.unchanged, Writer: cmp.Or(g.shared.writer, all.writer),
		Witness: g.witness, NeverRetried: all.session.settings.NeverRetries()}
	if g.rules != nil {
		req.OnConflict = make([]sequencer.OnConflict, len(g.payloads))
		req.Given = make([]rowformat.Set, len(g.payloads))
		for i, rule := range g.rules {
			req.OnConflict[i], req.Given[i] = rule.onConflict, rule.given
		}
	}
	return req
}

// start starts to append g, whose rows must not be changed afterwards. Unless it returns an error, it calls the
// callback done exactly once, on any goroutine.
func (all *SharedStreams) start(ctx context.Context, g *Group, req sequencer.Request, done func(sequencer.Result)) error {
	s, to, rules := all.session, g.shared, g.rules
	meters, began := s.node.cfg.Metrics, time.Since(s.since)
	authority, denied := to.authority()
	if err := cmp.Or(denied, all.mustBeExpected(&to.desc)); err != nil {
		countFailedAppend(meters, err)
		return err
	}
	req.Authority = authority
	refusal := g.repeats.refuseNew(&to.desc, s.node.cfg.Catalog)
	// Even if this node refuses the group, it asks the sequencer in a dry run. An error of the sequencer takes
	// precedence, because it is based on newer entries and has more detail.
	req.DryRun = req.DryRun || refusal != nil
	req.MustCompare, req.NeedsHistories = true, needsHistories(s.node.cfg.Catalog.Snapshot(), g)
	if !req.DryRun {
		req.Pause = s.cadence.next(to.desc.ID, s.tx.statementAt)
	}
	err := all.appendWithinQuota(ctx, to, req, func(r sequencer.Result) {
		took := time.Since(s.since) - began
		if !req.DryRun {
			s.cadence.answered(took)
		}
		if refusal != nil && r.Err == nil {
			r = sequencer.Result{AppendResult: engine.AppendResult{Err: refusal}}
		} else if refusal != nil && engine.KindOf(r.Err) == engine.KindUnknown {
			r.Err = errUndecided(&to.desc)
		}
		if r.Err == nil && r.Unchecked {
			r = sequencer.Result{AppendResult: engine.AppendResult{Err: errUncheckedVersions(&to.desc, req, r)}}
		}
		countSharedAppend(&s.meter, to.desc.Name, req, r, took)
		if r.Err != nil {
			r.Err = s.node.explainShared(&to.desc, rules, r.Err)
		} else if r.Last != 0 && !req.DryRun {
			to.last.Store(int64(r.Last))
			all.latest.Store(int64(r.Last))
			s.claims.last.Store(nil)
		}
		done(r)
	})
	if err != nil {
		countFailedAppend(meters, failure.Ended(ctx, err))
		return s.node.explainShared(&to.desc, rules, failure.Ended(ctx, err))
	}
	return nil
}

// needsHistories reports whether a row of g has an explicit version that must be checked against the key's whole
// history. A trim can break that check: a key that has lost all its entries would accept version 1 again.
func needsHistories(known *state.Snapshot, g *Group) bool {
	schema := g.desc().Schema
	if !schema.HasHistories() {
		return false
	}
	for i, data := range g.payloads {
		// Skip the rows that are marked as counted. Either the node chose their version, or a trial has already
		// checked it.
		if VersionOf(schema, data) != 0 && (i >= len(g.rules) || !g.rules[i].counted) {
			now, _ := known.StreamByID(g.desc().ID)
			return now.ExpiringKeys != state.On
		}
	}
	return false
}

// mustBeExpected returns an error if the setting shared_stream_id names another stream.
func (all *SharedStreams) mustBeExpected(desc *state.Desc) error {
	expected := all.expectedID
	if expected == "" {
		return nil
	}
	if id, _ := strconv.ParseUint(expected, 10, 64); id != uint64(desc.ID) { // SET has validated the value
		return errUnexpectedStream(desc, expected)
	}
	return nil
}

// submission is a request whose outcome the session's goroutine is going to wait for.
type submission struct {
	all   *SharedStreams
	group *Group
	err   error // set if the request could not be started
	done  chan sequencer.Result
}

// submit is like the method start, but for a caller that waits for the outcome.
func (all *SharedStreams) submit(ctx context.Context, g *Group, req sequencer.Request) submission {
	done := make(chan sequencer.Result, 1)
	err := all.start(ctx, g, req, func(r sequencer.Result) { done <- r })
	return submission{all: all, group: g, err: err, done: done}
}

func (s submission) await(ctx context.Context) (sequencer.Result, error) {
	if s.err != nil {
		return sequencer.Result{}, s.err
	}
	r, ok := awaitOutcome(ctx, s.done, s.all.session.unlimited.over.Done())
	if !ok {
		s.all.sequencer.Abandon()
		return r, ErrAbandoned(s.group.desc().ID)
	}
	return r, r.Err
}

// setWriter applies a new value of the setting shared_writer.
func (all *SharedStreams) setWriter(name string) {
	if name == all.writerName {
		return
	}
	all.writerName, all.writer = name, nil
	if name != "" {
		all.writer = all.session.node.cfg.Sequencer.NewWriter(name)
	}
}

// WriterNamed returns the session's own writer if it has that name, and otherwise a new one.
func (all *SharedStreams) WriterNamed(name string) *sequencer.Writer {
	if name == all.writerName {
		return all.writer
	}
	return all.session.node.cfg.Sequencer.NewWriter(name)
}
