package system

import (
	"context"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

var archiveDesc = relation.SystemDesc("archive", firstOID+40,
	text("location"), text("endpoint"), text("state"), bigint("streams"), bigint("archived_bytes"), bigint("delete_after_ms"),
	text("ownership"), text("timeline"))

// listArchive shows the locations of the archive. An operator may take a location that is not listed for unused, and
// delete it. The list must therefore be complete: it comes from a fresh catalog, and every role sees every row. Addresses
// and sizes are shown only to monitoring roles.
func (w *schema) listArchive(ctx context.Context) ([][]query.Value, error) {
	watcher, err := w.session.Actor()
	if err != nil {
		return nil, err
	}
	snapshot, err := w.session.FreshCatalog(ctx)
	if err != nil {
		return nil, err
	}
	var rows [][]query.Value
	a := snapshot.Archive()
	for _, l := range a.Locations {
		location, endpoint, streams, bytes := datum.Null, datum.Null, datum.Null, datum.Null
		if watcher.Has(rights.PgReadAllStats) {
			location, endpoint = datum.String(l.URL), textOrNull(l.Endpoint)
			streams, bytes = contentOf(snapshot, l)
		}
		rows = append(rows, []query.Value{location, endpoint, datum.String(locationState(a, l)), streams, bytes, milliseconds(a.Grace()),
			datum.String(w.cluster.Archive.Ownership.Standing(l).String()), datum.String(a.Timelines.Current().String())})
	}
	return rows, nil
}

// contentOf counts the streams whose archived entries are read from a location, and their bytes.
func contentOf(snapshot *state.Snapshot, l state.Location) (streams, bytes query.Value) {
	var count, sum int64
	for d := range snapshot.Archived() {
		if at, _ := snapshot.LocationOf(d); at.ID == l.ID && !d.Extent().Empty() {
			count, sum = count+1, sum+d.Archived.Bytes
		}
	}
	return number(count), number(sum)
}

func locationState(a *state.Archive, l state.Location) string {
	switch {
	case l.ID < a.Current:
		return "draining"
	case l.ID > a.Current:
		return "pending"
	}
	return "current"
}

// archivedOf returns the range of a stream's archived entries and the size of their objects; nulls if there are none.
func archivedOf(d state.Desc) (first, last, bytes query.Value) {
	if d.Extent().Empty() {
		return datum.Null, datum.Null, datum.Null
	}
	return number(d.Archived.First), number(d.Archived.Last.ID), number(d.Archived.Bytes)
}
