package archive

import (
	"context"
	"sync"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A replica cannot tell a trim from an eviction, which removes entries that the archive still has. It may also hear of
// an eviction before its node's catalog does:
//
//  1. C hears nothing from the catalog's writer.
//  2. A stream gets local_retention. A archives its first 100 entries, and evicts them.
//  3. C's replica now begins with entry 101, and C's catalog has no archived entries.
//
// If C took that for a trim, a query would silently lack 100 rows. So it first reads the catalog afresh (A4), once
// for each trim. A cluster that has never had an archive can skip that read: see Service.Set.

// trimPoints remembers, for each stream, an entry id below which all entries are known to be trimmed, not evicted.
type trimPoints struct {
	points sync.Map   // maps replication.StreamID to state.Position
	mu     sync.Mutex // held while points is changed
}

func (t *trimPoints) of(d *state.Desc) replication.EntryID {
	if p, ok := t.points.Load(d.ID); ok && p.(state.Position).Recovered == d.Config.Recovered {
		return p.(state.Position).Entry
	}
	return 0
}

// note records that the entries of a stream below local are trimmed, unless the catalog shows archived entries or a
// recovery. local is the first entry of the replicas. The caller must have read the arguments in this order: before,
// local, fresh.
func (t *trimPoints) note(before, fresh *state.Snapshot, id replication.StreamID, local replication.EntryID) {
	old, known := before.StreamByID(id)
	d, ok := fresh.StreamByID(id)
	if !ok || !d.Extent().Empty() || d.Recovering.Stale() || known && old.Config.Recovered != d.Config.Recovered {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.points.Store(id, state.Position{Entry: max(local, t.of(&d)), Recovered: d.Config.Recovered})
}

// beginning returns where a stream begins, given local, the first entry of its replicas. sure is false if the
// stream may begin later than the result says.
func (s *Service) beginning(snapshot *state.Snapshot, id replication.StreamID, local replication.EntryID) (a engine.Archived, sure bool) {
	if snapshot.Archive().Newest == 0 {
		return engine.Archived{First: local}, true
	}
	d, ok := snapshot.StreamByID(id)
	if d.Consumer != nil || !ok && snapshot.Has(id) { // neither a consumer nor an unfinished restore is archived
		return engine.Archived{First: local}, true
	}
	x := d.Extent()
	if !x.Empty() {
		return engine.Archived{First: x.First, Last: x.Last}, true
	}
	first := max(x.First, min(s.trims.of(&d), local)) // local decreases if the node forgets a trim that has failed
	return engine.Archived{First: first}, first >= local
}

// Known implements engine.Archive.
func (s *Service) Known(id replication.StreamID, local replication.EntryID) engine.Archived {
	a, _ := s.beginning(s.cfg.Catalog.Snapshot(), id, local)
	return a
}

// Resolve implements engine.Archive.
func (s *Service) Resolve(ctx context.Context, id replication.StreamID, local replication.EntryID) (engine.Archived, error) {
	before := s.cfg.Catalog.Snapshot()
	if a, sure := s.beginning(before, id, local); sure {
		return a, nil
	}
	fresh, err := s.withEvictions(ctx, id)
	if err != nil {
		return engine.Archived{}, err
	}
	s.trims.note(before, fresh, id, local)
	switch a, sure := s.beginning(fresh, id, local); {
	case sure:
		return a, nil
	case !fresh.Has(id):
		return a, &engine.Error{Op: "read", Stream: id, Kind: engine.KindNoStream}
	default:
		return a, &engine.Error{Op: "read", Stream: id, Kind: engine.KindNoQuorum, Detail: "The stream is being recovered."}
	}
}

// withEvictions returns a catalog snapshot that lists as archived every entry that the stream has evicted so far.
//
// That usually takes a read of the catalog. For an independent stream that is not archived, it suffices that the
// stream's members confirm its settings, because nothing is evicted while the change that turns archiving on is
// pending.
func (s *Service) withEvictions(ctx context.Context, id replication.StreamID) (*state.Snapshot, error) {
	membersSuffice := func(snapshot *state.Snapshot) bool {
		d, _ := snapshot.StreamByID(id)
		return d.Independent == state.On && d.Archived == nil
	}
	if membersSuffice(s.cfg.Catalog.Snapshot()) {
		if confirmed, err := s.cfg.Catalog.Names.ConfirmLog(ctx, id); err != nil || membersSuffice(confirmed) {
			return confirmed, err
		}
	}
	return s.cfg.Catalog.Refresh(ctx)
}

// ResolveAll resolves the trims of all streams with at most one read of the catalog. That keeps Known up to date, and
// lets a node that is cut off later go on reading.
func (s *Service) ResolveAll(ctx context.Context) {
	before := s.cfg.Catalog.Snapshot()
	s.trims.points.Range(func(id, _ any) bool {
		if !s.cfg.Catalog.Snapshot().Has(id.(replication.StreamID)) {
			s.trims.points.Delete(id)
		}
		return true
	})
	unsure := make(map[replication.StreamID]replication.EntryID)
	for d := range before.Streams() {
		local, _ := s.cfg.Engine.Tiers.Local(d.ID)
		if _, sure := s.beginning(before, d.ID, local.First); !sure {
			unsure[d.ID] = local.First
		}
	}
	if len(unsure) == 0 {
		return
	}
	if fresh, err := s.cfg.Catalog.Refresh(ctx); err == nil { // after a failure, the next call tries again
		for id, local := range unsure {
			s.trims.note(before, fresh, id, local)
		}
	}
}

// Trim implements engine.Archive. It sends no request to the store. The trim is committed to the catalog before
// the replicas are trimmed, so that readers do not mistake the trim for an eviction. Afterwards Trim checks the
// catalog again, because archiving may have begun in the meantime.
func (s *Service) Trim(ctx context.Context, req engine.TrimRequest, replicas func() error) error {
	before := s.cfg.Catalog.Snapshot()
	if err := s.commitTrim(ctx, before, req); err != nil {
		return err
	}
	if err := replicas(); err != nil {
		return err
	}
	d, _ := before.StreamByID(req.Stream)
	if d.Archived != nil || d.Consumer != nil || s.cfg.Catalog.Snapshot().Archive().Newest == 0 {
		return nil
	}
	fresh, err := s.cfg.Catalog.Refresh(ctx)
	if err == nil {
		err = s.commitTrim(ctx, fresh, req)
	}
	if err != nil {
		return &engine.Error{Op: "trim", Stream: req.Stream, Kind: engine.KindUnknown, Err: err, Hint: hintRepeatTrim}
	}
	return nil
}

const hintRepeatTrim = "Repeat the statement. A trim can safely be repeated."

func (s *Service) commitTrim(ctx context.Context, snapshot *state.Snapshot, req engine.TrimRequest) error {
	if d, _ := snapshot.StreamByID(req.Stream); d.Archived == nil || d.Archived.First >= req.First {
		return nil
	}
	_, err := s.cfg.Catalog.Propose(ctx, "trim", &state.StreamArchived{
		ID: req.Stream, Recovered: req.Config.Recovered, Step: state.ArchiveTrimmed, Extent: state.Extent{First: req.First},
	})
	if engine.KindOf(err) == engine.KindMoving {
		return state.Invalid("The stream was recovered while the statement ran, so its ids may belong to other entries now.",
			"Repeat the statement to trim the recovered stream.")
	}
	return err
}
