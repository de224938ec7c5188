package archiver

import (
	"cmp"
	"context"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/state"
)

// registrar keeps a node's site registered in the archive, and reports a cluster that may be a copy (A8). Every node has
// one, since any of them may be the only survivor.
type registrar struct {
	*Archiver
	next  time.Time // of the next look, unless the access changes
	seen  access
	since time.Time // of seen.standing
}

// access is what a node may do at the current location.
type access struct {
	at       state.Location
	standing archive.Standing
	writes   bool
}

func (a *Archiver) access(settings *state.Archive) access {
	at, _ := settings.Location(settings.Current)
	ownership := a.cfg.Archive.Ownership
	return access{at, ownership.Standing(at), ownership.CheckWrite(settings, at) == nil}
}

func (r *registrar) turn(ctx context.Context) {
	service := r.cfg.Archive
	settings := r.cfg.Catalog.Snapshot().Archive()
	now := r.access(settings)
	if now.standing != r.seen.standing {
		r.since = time.Now()
	}
	r.report(now.standing)
	if now == r.seen && time.Now().Before(r.next) {
		return
	}
	var failed error
	for _, at := range settings.InUse() {
		failed = cmp.Or(failed, service.Ownership.Register(ctx, at))
	}
	if ctx.Err() == nil {
		service.Findings.Set(0, archive.Unregistered, failed)
	}
	r.seen, r.next = now, time.Now().Add(checkTicks*r.cfg.Tick)
}

func (r *registrar) report(standing archive.Standing) {
	var foreign, unconfirmed error
	switch {
	case time.Since(r.since) < doubtTicks*r.cfg.Tick:
	case standing == archive.Foreign:
		foreign = archive.ErrForeign
	case standing == archive.Unconfirmed:
		unconfirmed = archive.ErrUnconfirmed
	}
	r.cfg.Archive.Findings.Set(0, archive.ReadOnly, foreign)
	r.cfg.Archive.Findings.Set(0, archive.AddOnly, unconfirmed)
}
