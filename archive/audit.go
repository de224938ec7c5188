package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// Audit reads all that the archive has of one stream, bypassing the cache, for walle verify. One goroutine uses
// it.
type Audit struct {
	service  *Service
	stream   *Stream
	manifest object.Manifest
	rest     object.Span          // the entries that are still to be read
	before   replication.Position // the end of the last intact object
	// Faults in the record, or where the archive meets the replicas; Next reports these first.
	faults []Run
}

// Run is the result of an Audit for some entries. An empty Span stands for the stream's record.
type Run struct {
	object.Span
	Chain  replication.Chain // the chain of entry Last, unless Damage is set
	Damage error
}

// Audit begins to check the entries of a stream that are archived by now.
func (s *Service) Audit(ctx context.Context, id replication.StreamID) (*Audit, error) {
	// Read the replicas' first entry before the catalog. Every entry that was evicted below it is then listed as
	// archived in the snapshot.
	local, _ := s.cfg.Engine.Tiers.Local(id)
	snapshot, err := s.cfg.Catalog.Refresh(ctx)
	if err != nil {
		return nil, err
	}
	d, ok := snapshot.StreamByID(id)
	if !ok {
		return nil, &engine.Error{Op: "verify", Stream: id, Kind: engine.KindNoStream}
	}
	a := &Audit{service: s, rest: SpanOf(d.Extent())}
	if d.Extent().Empty() {
		return a, nil
	}
	if a.stream, err = s.Stream(ctx, snapshot, d); err != nil {
		return nil, auditError(err)
	}
	if err := a.stream.Folder.Check(ctx); err != nil {
		return nil, auditError(err)
	}
	if a.manifest, _, err = s.Relist(ctx, a.stream, a.rest); err != nil {
		return nil, auditError(err)
	}
	return a, cmp.Or(auditError(a.checkRecord(ctx)), a.checkSeam(ctx, local.First))
}

// checkRecord looks for the record that a restore would need.
func (a *Audit) checkRecord(ctx context.Context) error {
	st := a.stream
	if st.Archived.RecordedAt != st.Location.ID { // the record is about to be written
		return nil
	}
	tree := timeline.NewTree()
	if err := st.Folder.ReadTimelines(ctx, tree); err != nil {
		return err
	}
	own := &a.service.cfg.Catalog.Snapshot().Archive().Timelines
	tree.AddOwn(own.Line)
	h := Holding{Folder: st.Folder, Line: tree.Line(own.Current())}
	if err := h.readRecord(ctx); err != nil {
		return err
	}
	if h.Record.Revision < st.Archived.Recorded {
		outdated := fmt.Errorf("the stream's newest record is missing from %s", st.Folder.Address(st.Folder.records()))
		a.faults = append(a.faults, Run{Damage: cmp.Or(h.Damage, outdated)})
	}
	return nil
}

// checkSeam checks that the replicas, which begin with entry local, continue the chain of the archive.
func (a *Audit) checkSeam(ctx context.Context, local replication.EntryID) error {
	last := a.stream.Extent().Last
	if hole := (object.Span{First: last.ID + 1, Last: local - 1}); local > hole.First {
		a.faults = append(a.faults, Run{Span: hole, Damage: a.stream.Folder.Missing(hole)})
		return nil
	}
	chain, err := a.replicaChain(ctx, last.ID, local)
	if engine.KindOf(err) == engine.KindTrimmed || errors.Is(err, engine.ErrAbandoned) {
		return nil
	}
	if err == nil && chain != last.Chain {
		a.faults = append(a.faults, Run{Span: object.Span{First: last.ID, Last: last.ID}, Damage: fmt.Errorf(
			"the archive ends with chain %016x, but the replicas have %016x there", uint64(last.Chain), uint64(chain))})
	}
	return err
}

// replicaChain returns the chain of an entry that the replicas have, or of the last one that they have evicted.
func (a *Audit) replicaChain(ctx context.Context, id, local replication.EntryID) (replication.Chain, error) {
	e, st := a.service.cfg.Engine, a.stream
	if id < local {
		base, err := e.Tiers.Before(ctx, st.ID, st.Config, local)
		return base.Chain, err
	}
	scan, err := e.Read(ctx, engine.ReadRequest{Stream: st.ID, Config: st.Config, From: id, To: id})
	if err != nil {
		return 0, err
	}
	defer scan.Close()
	if !scan.Next(ctx) {
		return 0, scan.Err()
	}
	return scan.Entry().Chain, nil
}

// Next checks the next object, skipping abandoned entries; ok is false when no object is left. Damage is reported
// in the Run, not as an error.
func (a *Audit) Next(ctx context.Context) (r Run, ok bool, err error) {
	if len(a.faults) > 0 {
		r, a.faults = a.faults[0], a.faults[1:]
		return r, true, nil
	}
	for a.rest.First <= a.rest.Last {
		if lost, ok := a.stream.Lost().At(a.rest.First); ok {
			a.rest.First, a.before = lost.Last+1, lost.End().Position
			continue
		}
		r = a.read(ctx)
		a.rest.First = r.Last + 1
		if !errors.As(r.Damage, new(*DamageError)) {
			return r, r.Damage == nil, auditError(r.Damage)
		}
		fresh, err := a.service.cfg.Catalog.Refresh(ctx)
		if err != nil {
			return r, false, err
		}
		d, exists := fresh.StreamByID(a.stream.ID)
		if !exists || r.Last < d.Extent().First { // it was trimmed or dropped meanwhile
			continue
		}
		if at, _ := fresh.LocationOf(d); at != a.stream.Location {
			return r, false, auditError(errors.New("it has moved meanwhile"))
		}
		a.service.NoteDamage(d.ID, r.Damage)
		return r, true, nil
	}
	return r, false, nil
}

// read reads the object with the next entry. The result's Damage may also be an error of the store.
func (a *Audit) read(ctx context.Context) Run {
	folder, last := a.stream.Folder, a.stream.Extent().Last
	i, ok := a.manifest.Find(a.rest.First)
	if !ok {
		hole := Holes(a.manifest, a.rest, a.stream.Lost())[0]
		return Run{Span: hole, Damage: folder.Missing(hole)}
	}
	n := a.manifest[i]
	err := folder.OrRemainder(ctx, n, a.rest.First, func(n object.Name) error {
		return folder.Scan(ctx, n, a.before, func([]replication.Entry) bool { return true })
	})
	if err == nil && n.Last == last.ID && n.Chain != last.Chain {
		err = folder.damaged(n, "it does not end with the stream's last archived entry")
	}
	if err == nil {
		a.before = replication.Position{ID: n.Last, Chain: n.Chain}
	}
	return Run{object.Span{First: a.rest.First, Last: n.Last}, n.Chain, err}
}

func auditError(err error) error {
	if err == nil {
		return nil
	}
	return &engine.Error{Op: "verify", Kind: engine.KindIO, Err: storeError{err},
		Detail: detail("The archive cannot be read.", err), Hint: "walle.health shows the state of the archive."}
}
