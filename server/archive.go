package server

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/catalog/state"
)

// storePatience is how long a request to the archive is repeated. A query may be waiting for it.
const storePatience = 5 * time.Second

func (s *server) openArchive() {
	s.archive = archive.Open(archive.Config{
		Catalog: s.catalog, Engine: s.engine, Self: s.self.ID, Peers: s.net, Alive: s.reaches,
		Open: openObjectStore, Random: rand.Uint64, Logger: s.log,
	})
	s.archive.Register(&s.calls)
}

func openObjectStore(ctx context.Context, at state.Location) (archive.Store, error) {
	return place.Open(ctx, at.URL, place.Options{Endpoint: at.Endpoint, Patience: storePatience})
}
