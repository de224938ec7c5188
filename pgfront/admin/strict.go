package admin

import (
	"cmp"
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/replication"
)

// The statements of this package warn afterwards, of what they have done. They cannot be rolled back, so for a strict
// session the functions here look for the same hazards beforehand. For other sessions they do nothing.

// CheckTrim refuses a trim of the entries below end.
func CheckTrim(ctx context.Context, s Session, stream state.Desc, end replication.EntryID) error {
	if !s.Hazards().Strict() {
		return nil
	}
	first, last, err := keptEntries(ctx, s, stream)
	if err != nil || end <= first || end > last+1 { // then nothing is trimmed
		return err
	}
	if reason := errTrimmedKeys(stream); reason != nil {
		return s.Hazards().Refuse(hazard.ForgottenKeys, reason)
	}
	ctx, cancel := context.WithTimeout(ctx, warningTimeout)
	defer cancel()
	lost, unknown := s.Cluster().Consumers().LostByTrim(ctx, stream.ID, first, end)
	if len(lost)+len(unknown) == 0 {
		return nil
	}
	return s.Hazards().Refuse(hazard.LostConsumer,
		pgerror.Newf(pgerrcode.Warning, "the trim would remove entries that consumers of stream \"%s\" need", stream.Name).
			WithDetail("They are not known to be acknowledged by %s.", listConsumers(append(lost, unknown...))).
			WithHint("Trim at most to the least entry_id + 1 in walle.consumers, or restart or drop these consumers."))
}

// keptEntries asks a majority for the bounds of a stream.
func keptEntries(ctx context.Context, s Session, stream state.Desc) (first, last replication.EntryID, err error) {
	last, err = s.Cluster().Engine.ReadPoint(ctx, stream.ID, stream.Config)
	known, _ := s.Cluster().Engine.Known(stream.ID)
	return max(known.First, 1), last, stream.Ref().Named(err)
}

func checkNewStream(ctx context.Context, s Session, stmt *sql.CreateStream, req state.CreateRequest) error {
	d := state.Desc{Name: req.Name, Schema: req.Schema, Options: req.Options}
	if !s.Hazards().Strict() || !d.CutsHistories() || standsForExisting(s, stmt.OrAlter) {
		return nil
	}
	if _, exists, err := s.Cluster().Catalog.Names.Stream(ctx, req.Name); exists || err != nil {
		return err
	}
	return s.Hazards().Refuse(hazard.ForgottenKeys, errTrimmedKeys(d))
}

// checkRetention refuses new limits for a stream.
func checkRetention(ctx context.Context, s Session, name string, change state.Options) error {
	if !s.Hazards().Strict() || !exposesKeys(change) {
		return nil
	}
	d, exists, err := s.Cluster().Catalog.FindFresh(ctx, state.Ref{Name: name})
	if err != nil || !exists || s.MustOwn(d) != nil { // the change reports the last two
		return err
	}
	r := change.Retention
	d.Retention = state.Retention{Age: cmp.Or(r.Age, d.Retention.Age), Bytes: cmp.Or(r.Bytes, d.Retention.Bytes)}
	d.ExpiringKeys = cmp.Or(change.ExpiringKeys, d.ExpiringKeys)
	if d.CutsHistories() {
		return s.Hazards().Refuse(hazard.ForgottenKeys, errTrimmedKeys(d))
	}
	for c := range s.Cluster().Catalog.Snapshot().ConsumersOf(d.ID) {
		if losesParked(c, r) {
			return s.Hazards().Refuse(hazard.UnheldParked, errUnheld(c.Name))
		}
	}
	return nil
}

func checkNewConsumer(ctx context.Context, s Session, stmt *sql.CreateConsumer, req consumer.CreateRequest) error {
	if !s.Hazards().Strict() {
		return nil
	}
	if _, exists, err := s.Cluster().Catalog.Names.Find(ctx, state.Ref{Name: req.Name, Consumer: true}); exists || err != nil {
		return err
	}
	if req.Workers != nil && req.Stream.Retention.Age > 0 && !req.Hold && !hasOption(stmt, "hold") && !standsForExisting(s, stmt.OrAlter) {
		return s.Hazards().Refuse(hazard.UnheldParked, errUnheld(req.Name).WithHint("Add the option hold = true."))
	}
	if !req.IfNotExists || req.From != consumer.End {
		return nil
	}
	first, last, err := keptEntries(ctx, s, req.Stream)
	if err != nil || first > last {
		return err
	}
	return s.Hazards().Refuse(hazard.SkippedBacklog, pgerror.Newf(pgerrcode.Warning,
		"new consumer \"%s\" would skip entries %d to %d of stream \"%s\"", req.Name, first, last, req.Stream.Name).
		WithDetail("It may be replacing a consumer that was dropped or lost.").
		WithHint("Create it once, without IF NOT EXISTS or OR ALTER."))
}
