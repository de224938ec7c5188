package archive

import (
	"context"
	"errors"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// past implements engine.PastArchive. It reads through an old catalog snapshot, as a lagging node would.
type past struct {
	service *Service
	catalog *state.Snapshot
}

// AsOfNow implements engine.Archive.
func (s *Service) AsOfNow() engine.PastArchive { return past{s, s.cfg.Catalog.Snapshot()} }

func (p past) Archived(id replication.StreamID) engine.Archived {
	d, _ := p.catalog.StreamByID(id)
	return engine.Archived{First: d.Extent().First, Last: d.Extent().Last}
}

func (p past) Trimmed(id replication.StreamID) (first replication.EntryID, since int64, ok bool) {
	d, _ := p.catalog.StreamByID(id)
	garbage, _ := p.catalog.GarbageOf(id)
	return d.Extent().First, garbage.Latest.At, !d.Extent().Empty()
}

func (p past) Scan(id replication.StreamID) engine.ArchiveScan {
	return &pastScan{scan{service: p.service, stream: id, window: window{cache: p.service.cache}}, p.catalog}
}

type pastScan struct {
	scan
	catalog *state.Snapshot
}

func (s *pastScan) Read(ctx context.Context, run engine.ArchiveRun) ([]replication.Entry, error) {
	read := func(relist bool) ([]replication.Entry, error) {
		return readingIn(ctx, s.service, s.catalog, s.stream, run.Start(), func(r reader) ([]replication.Entry, error) {
			r.relist = relist
			return s.read(ctx, r, run)
		})
	}
	entries, err := read(false)
	if errors.As(err, new(*DamageError)) { // the sweep of an earlier trim may have replaced the object
		entries, err = read(true)
	}
	if err != nil {
		return nil, &engine.Error{Op: "read", Stream: s.stream, Kind: engine.KindIO, Entry: run.Start(), Err: storeError{err}}
	}
	return entries, nil
}
