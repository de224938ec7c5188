package consumer

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// backlog returns the Backlog of a consumer, also if nothing was delivered since its start.
func backlog(p state.Progress) state.Backlog {
	p.Oldest = max(p.Oldest, p.Entry+1)
	return p.Backlog
}

// KnownBacklog returns the Backlog of a consumer with workers without asking other nodes. ok is false unless this node
// has a replica of the consumer's log.
func (s Service) KnownBacklog(ctx context.Context, d state.Desc) (b state.Backlog, ok bool) {
	p, ok := s.Catalog.KnownProgress(ctx, d)
	return backlog(p), ok
}

// WaitingSince returns when the Oldest entry of a backlog was appended, or the first one after it that is kept. It
// returns the zero time if this node knows no such entry.
func (s Service) WaitingSince(ctx context.Context, stream state.Desc, b state.Backlog) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // the entry may be in an archive that is away
	defer cancel()
	known, _ := s.Engine.Known(stream.ID)
	id := max(b.Oldest, known.First)
	req := engine.ReadRequest{Stream: stream.ID, Config: stream.Config, From: id, To: id, NoData: true}
	scan := s.Engine.ReadWithin(req, known)
	defer scan.Close()
	if !scan.Next(ctx) {
		return time.Time{}, scan.Err()
	}
	return time.UnixMicro(scan.Entry().AppendedAt).UTC(), nil
}
