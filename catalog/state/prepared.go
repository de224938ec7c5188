package state

import (
	"cmp"
	"errors"
	"slices"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// Some commits have work to do before other sessions may see them: they fill new tables, validate new rules, or make
// sure that a stream has no leader. Package commit takes those steps, and the catalog keeps what they need meanwhile:
//
//	                     ┌─▶ TablesChanged, StreamDropped or StreamAltered, with the id of the commit
//	CommitPrepared ──────┤
//	  nameless tables    └─▶ CommitAbandoned
//	  marks, trial rules
//
// If both endings are appended, only the earlier entry takes effect. So it is always safe to abandon a commit, even
// one whose last entry may be on its way. All of this needs Version14.

// CommitID is a random number that identifies one attempt to commit. 0 means no commit.
type CommitID uint64

// Preparation is a commit between its CommitPrepared and its ending. It is never changed in place.
type Preparation struct {
	Commit CommitID
	Node   replication.NodeID // the node that runs the commit

	streams []replication.StreamID // the commit's nameless tables, and the streams that it has marked
}

// Mark is a lock that a prepared commit holds on a stream or a consumer. While the mark is set, the fold refuses
// other changes of the stream's definition with a *MarkedError, and their statements wait. Reads, appends and moves
// of replicas continue.
//
// For example, a transaction adds a CHECK to a table. Its commit marks the table and adds the check on trial, so that
// new rows are tested. The commit then validates the existing rows, which may take minutes, and finally publishes the
// check. The mark guarantees that no other statement changes the table's columns in between.
//
// The mark is in the catalog, and not in the memory of the commit's node, because every node has to respect it, and
// because another node has to clean up if that node dies. It is removed when the commit is published or abandoned.
// The zero Mark means that the stream is not marked.
type Mark struct {
	Commit CommitID
	// Leaving says that the commit is going to drop or rename the stream. New claims give way to the commit, and the
	// stream gets no new consumers.
	Leaving bool
	// Checks and Keys are the numbers of checks and further keys that the Schema had before the mark. Any later ones
	// are trial rules: see trial.go.
	Checks, Keys int
}

// setMark marks d, which has no trial rules yet.
func (d *Desc) setMark(commit CommitID, leaving bool) {
	d.Mark = Mark{Commit: commit, Leaving: leaving}
	if d.Schema != nil {
		d.Mark.Checks, d.Mark.Keys = len(d.Schema.Checks), len(d.Schema.Keys)
	}
}

// IsSet reports whether a commit holds the mark.
func (m Mark) IsSet() bool { return m.Commit != 0 }

// IsNameless reports whether d is a new table that its commit has not published yet. Such a table has replicas and a
// sequencer like any other, so that the commit can fill it. But it has no owner, indexes or retention, and no session
// can find it.
func (d *Desc) IsNameless() bool { return d.Name == "" && d.Mark.IsSet() }

// CommitPrepared begins a Preparation. The fold applies all of it, or nothing. Outcome.Tables returns the nameless
// tables that it has created.
type CommitPrepared struct {
	Commit CommitID
	Node   replication.NodeID
	Tables []StreamCreated // the nameless tables; only their columns, placements and leases are used
	Marks  []Marking
}

// Marking asks for the Mark of one stream or consumer.
type Marking struct {
	ID      replication.StreamID
	From    uint64 // the stream's tableSum when the commit looked at it
	Leaving bool
	Checks  []Check // the trial rules. The fold sets Since where it is 0
	Keys    []UniqueKey
}

// MarkingOf returns a Marking for d without trial rules. The Marking fails if d is redefined before it is applied.
func MarkingOf(d *Desc, leaving bool) Marking {
	return Marking{ID: d.ID, From: d.tableSum(), Leaving: leaving}
}

// CommitAbandoned ends a Preparation: it drops the nameless tables and the trial rules, and removes the marks.
type CommitAbandoned struct{ Commit CommitID }

// ErrAbandoned is wrapped by the error for an entry whose Preparation has already ended.
var ErrAbandoned = errors.New("the commit was abandoned")

// Abandoned returns an error that wraps ErrAbandoned.
func Abandoned() error {
	return &api.Error{Op: "change", Stream: replication.SystemStream, Kind: api.KindNoQuorum, Err: ErrAbandoned,
		Detail: "The change was given up, because other nodes could not reach this one for a while.",
		Hint:   "Nothing was changed. Repeat it, on another node if walle.nodes shows this one as absent."}
}

// MarkedError is wrapped by the error for a change that is refused because another commit has marked the stream. The
// statement can run again once the Mark is gone.
type MarkedError struct{ Stream replication.StreamID }

func (e *MarkedError) Error() string { return "another commit is changing the stream" }

// CheckUnmarked returns an error that wraps a *MarkedError if a commit has marked d.
func (d *Desc) CheckUnmarked() error {
	if !d.Mark.IsSet() {
		return nil
	}
	return &api.Error{Op: "change", Stream: d.ID, Kind: api.KindBusy, Err: &MarkedError{d.ID}, Hint: "Nothing was changed. Try again."}
}

// Preparations lists the commits that are prepared, the oldest first. The caller must not change the list.
func (s *Snapshot) Preparations() []Preparation { return s.preparations }

// IsPrepared reports whether a commit is among the Preparations.
func (s *Snapshot) IsPrepared(commit CommitID) bool { return s.preparationIndex(commit) >= 0 }

func (s *Snapshot) preparationIndex(commit CommitID) int {
	return slices.IndexFunc(s.preparations, func(p Preparation) bool { return p.Commit == commit })
}

// markedBy lists the streams that still have the mark of a Preparation. The entry that publishes the commit may have
// dropped some of its streams.
func (s *Snapshot) markedBy(p Preparation) (list []Desc) {
	for _, id := range p.streams {
		if d, _ := s.StreamByID(id); d.Mark.Commit == p.Commit {
			list = append(list, d)
		}
	}
	return list
}

// nameless lists the nameless tables of all commits.
func (s *Snapshot) nameless() (list []Desc) {
	for _, p := range s.preparations {
		list = append(list, slices.DeleteFunc(s.markedBy(p), func(d Desc) bool { return !d.IsNameless() })...)
	}
	return list
}

// changeUnlessMarked applies a change, unless another commit's mark holds it back. If the change publishes a commit,
// that commit's Preparation ends.
func (f *Fold) changeUnlessMarked(e *replication.Entry, c Change) Outcome {
	own := publishedBy(c)
	if own != 0 && !f.now.IsPrepared(own) {
		return Outcome{Err: Abandoned()}
	}
	if err := f.now.checkUnmarked(c, own); err != nil {
		return Outcome{Err: err}
	}
	out := f.change(e, c)
	if own != 0 && out.Err == nil {
		out.Abandoned = f.endPreparation(own)
	}
	return out
}

// publishedBy returns the commit that a change publishes, or 0.
func publishedBy(c Change) CommitID {
	switch c := c.(type) {
	case *TablesChanged:
		return c.Commit
	case *StreamDropped:
		return c.Commit
	case *StreamAltered:
		return c.Commit
	}
	return 0
}

// checkUnmarked returns an error if a change has to wait for another commit's mark. The parameter own is the commit
// that the change publishes, or 0.
func (s *Snapshot) checkUnmarked(c Change, own CommitID) error {
	if len(s.preparations) == 0 {
		return nil
	}
	if read, _ := s.StreamByID(s.gainsConsumer(c)); read.Mark.Leaving {
		return read.CheckUnmarked()
	}
	for _, id := range redefinedBy(c) {
		if d, _ := s.StreamByID(id); d.Mark.IsSet() && d.Mark.Commit != own {
			return d.CheckUnmarked()
		}
	}
	return nil
}

// gainsConsumer returns the stream to which a change adds a consumer, or 0.
func (s *Snapshot) gainsConsumer(c Change) replication.StreamID {
	switch c := c.(type) {
	case *StreamCreated:
		if c.Consumer != nil {
			return c.Consumer.Stream
		}
	case *ConsumerStarted:
		if d, _ := s.StreamByID(c.ID); d.Consumer != nil && d.Consumer.Stream == 0 {
			return c.Stream
		}
	}
	return 0
}

// redefinedBy lists the streams whose name, options, columns or indexes a change depends on.
func redefinedBy(c Change) (ids []replication.StreamID) {
	switch c := c.(type) {
	case *StreamDropped:
		ids = append(ids, c.ID)
	case *StreamAltered:
		// Moves ignore the mark. Otherwise the planner would wait for one stream, and repair no other meanwhile.
		if !c.onlyMoves() {
			ids = append(ids, c.ID)
		}
	case *StreamDefined:
		ids = append(ids, c.Altered.ID)
	case *ColumnsAltered:
		ids = append(ids, c.ID)
	case *ColumnsRedefined:
		ids = append(ids, c.ID)
	case *IndexCreated:
		ids = append(ids, c.ID)
	case *IndexDropped:
		ids = append(ids, c.ID)
	case *IndexLabeled:
		ids = append(ids, c.ID)
	case *TablesChanged:
		for _, t := range c.Tables {
			ids = append(ids, t.ID)
		}
	case *CommitPrepared:
		for _, m := range c.Marks {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// prepare applies a CommitPrepared. After an error, f is partly changed and must be discarded.
func (f *Fold) prepare(e *replication.Entry, c *CommitPrepared) (all Outcome) {
	if f.now.cluster < Version14 || c.Commit == 0 || f.now.IsPrepared(c.Commit) {
		return Outcome{Err: Invalid("The commit cannot be prepared.", "")}
	}
	p := Preparation{Commit: c.Commit, Node: c.Node}
	for _, m := range c.Marks {
		out := f.mark(e, c.Commit, m)
		if out.Err != nil {
			return out
		}
		p.streams, all.Pending = append(p.streams, m.ID), append(all.Pending, out.Pending...)
	}
	for _, table := range c.Tables {
		out := f.addNameless(e, c.Commit, table)
		if out.Err != nil {
			return out
		}
		p.streams, all.Tables = append(p.streams, out.Desc.ID), append(all.Tables, out)
	}
	f.now.preparations = append(slices.Clip(f.now.preparations), p)
	return all
}

// mark marks one stream. Claims and sequencers of an independent stream may ask only the stream's members, and not the
// catalog. So the members have to learn of the mark, which makes it a pending change (pending_change.go). The exception
// is a Leaving mark on a stream that no client can claim. Such a mark only keeps new consumers away, which the fold does
// by itself.
func (f *Fold) mark(e *replication.Entry, commit CommitID, m Marking) (out Outcome) {
	d, exists := f.now.StreamByID(m.ID)
	if !exists || d.Mark.IsSet() || d.tableSum() != m.From {
		return Outcome{Err: &ConflictError{Table: cmp.Or(d.Name, f.now.DescribeAny(m.ID).Name)}}
	}
	d.setMark(commit, m.Leaving)
	if err := d.addTrial(m, e.AppendedAt); err != nil {
		return Outcome{Err: d.Ref().Named(err)}
	}
	if !m.Leaving || !d.Sequenced() {
		out.Pending = f.markPending(&d)
	}
	f.put(&d)
	return out
}

func (f *Fold) addNameless(e *replication.Entry, commit CommitID, c StreamCreated) Outcome {
	c.Name, c.Owner, c.Consumer, c.Options = "", rights.Bootstrap, nil, Options{Lease: c.Lease, MaxLease: c.MaxLease}
	c.Schema = f.dated(e, c.Schema, c.Schema)
	d, err := f.describeNew(e, &c, f.nextID(), replication.Configuration{Number: 1, Members: c.Members})
	if err != nil {
		return Outcome{Err: err}
	}
	d.setMark(commit, false)
	d.Access = rights.Access{}
	f.put(d)
	f.load(d, 1)
	return Outcome{Desc: *d}
}

// giveName turns a nameless table into an ordinary one. The table keeps its columns and its current members.
func (f *Fold) giveName(e *replication.Entry, c *StreamCreated, id replication.StreamID, commit CommitID) Outcome {
	d, _ := f.now.StreamByID(id)
	if !d.IsNameless() || d.Mark.Commit != commit {
		return Outcome{Err: Abandoned()}
	}
	named, err := f.describeNew(e, c, id, d.Config)
	if err != nil {
		return Outcome{Err: err}
	}
	d.Name, d.Named, d.CreatedAt, d.Options, d.Access, d.Mark = named.Name, named.Named, named.CreatedAt, named.Options, named.Access, Mark{}
	f.put(&d)
	return Outcome{Desc: d}
}

func (f *Fold) abandon(c *CommitAbandoned) Outcome {
	if !f.now.IsPrepared(c.Commit) {
		return Outcome{Err: Abandoned()}
	}
	return Outcome{Abandoned: f.endPreparation(c.Commit)}
}

// endPreparation removes what is left of a Preparation, and returns the nameless tables that it has dropped.
func (f *Fold) endPreparation(commit CommitID) (dropped []replication.StreamID) {
	i := f.now.preparationIndex(commit)
	for _, d := range f.now.markedBy(f.now.preparations[i]) {
		if d.IsNameless() {
			f.remove(&d)
			dropped = append(dropped, d.ID)
			continue
		}
		d.Schema, d.Mark = d.schemaAfterAbandon(), Mark{}
		f.put(&d)
	}
	f.now.preparations = slices.Concat(f.now.preparations[:i], f.now.preparations[i+1:])
	return dropped
}

// recoverPreparations ends all Preparations at a recovery of the catalog. It keeps their nameless tables, under
// generated names: a lost change may have published those tables, and they may have taken appends since.
func (f *Fold) recoverPreparations() {
	for _, d := range f.now.nameless() {
		d.Name = FreeName(foundName(d.ID), func(name string) bool { return has(f.now.byName, name) })
		d.Named, d.Access, d.Mark = f.now.version, f.now.rights.NewStream(rights.Bootstrap), Mark{}
		f.put(&d)
	}
	for _, p := range f.now.preparations {
		f.endPreparation(p.Commit)
	}
}

func (ch *CommitPrepared) format(c *coder) {
	fixed64(c, &ch.Commit)
	fixed64(c, &ch.Node)
	repeated(c, &ch.Tables, 3, func(t *StreamCreated) { t.format(c) })
	repeated(c, &ch.Marks, 12, func(m *Marking) {
		uvarint(c, &m.ID)
		fixed64(c, &m.From)
		c.bool(&m.Leaving)
		repeated(c, &m.Checks, 7, c.check)
		repeated(c, &m.Keys, 7, c.key)
	})
}

func (ch *CommitAbandoned) format(c *coder) { fixed64(c, &ch.Commit) }

// commit reads or writes the CommitID of a Mark, or of a change that can publish a commit. Formats before Version14 have none.
func (c *coder) commit(id *CommitID) {
	if c.as >= Version14 {
		uvarint(c, id)
	}
}

func (c *coder) preparation(p *Preparation) {
	fixed64(c, &p.Commit)
	fixed64(c, &p.Node)
	repeated(c, &p.streams, 1, func(id *replication.StreamID) { uvarint(c, id) })
}

// commitMark reads or writes the Mark of d. The schema of d must have been read before.
func (c *coder) commitMark(d *Desc) {
	m := &d.Mark
	c.commit(&m.Commit)
	if c.as < Version14 || !m.IsSet() {
		return
	}
	c.bool(&m.Leaving)
	uvarint(c, &m.Checks)
	uvarint(c, &m.Keys)
	s := cmp.Or(d.Schema, new(Schema))
	c.require(min(m.Checks, m.Keys) >= 0 && m.Checks <= len(s.Checks) && m.Keys <= len(s.Keys))
}
