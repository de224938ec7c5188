package archiver

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// signer finds out whether the cluster is alone in its archive (A7). Every member of the catalog has one, since any of
// them may be unable to reach the store.
//
// A cluster B that is started from snapshots of A's disks has A's identity and objects. It would delete them after its
// own trims, and its records would mislead a recovery of A. If B can tell from its sites that it is a copy (A8), it only
// looks. If it cannot, or an operator has told it to adopt the archive:
//
//  1. B commits a random number, and writes it to the archive as a signature. It changes nothing else there.
//  2. A lists the signatures every checkTicks, and finds a number that its catalog does not have. It stops, and signs.
//  3. B finds that signature. Only if it has found none after answerTicks is it alone at the location.
//
// If A is not running, or B is A after a rollback, B finds the signatures and records that A has written since the
// snapshot. If there are none, B does what its standing allows, and it is A that finds a rival at its next start.
type signer struct {
	*Archiver
	next   time.Time // of the next look, unless the access changes
	seen   access
	places map[state.LocationID]*signed
}

// signed is what a signer has seen and done at a location.
type signed struct {
	rival bool      // its last look has found one
	last  time.Time // its last signature
	alone time.Time // its first signature after the last rival or recovery; zero if there is none

	recovered replication.ConfigNumber // as in the configuration of the catalog, at its last look
}

func (g *signer) turn(ctx context.Context) {
	s := g.cfg.Catalog.Snapshot()
	var err error
	switch now := g.access(s.Archive()); {
	case now.standing == archive.Unknown || !s.System().Has(g.cfg.Self):
		*g = signer{Archiver: g.Archiver}
	case now == g.seen && time.Now().Before(g.next):
		return
	default:
		err = g.look(ctx, s.Archive())
		g.seen, g.next = now, time.Now().Add(checkTicks*g.cfg.Tick)
	}
	if ctx.Err() == nil {
		g.cfg.Archive.Findings.Set(0, archive.Unsigned, err)
	}
}

// look searches the locations in use for a rival, the current one first, and signs them. A former location that fails
// holds up no other: a copy with read-only credentials has to be able to move away from it.
func (g *signer) look(ctx context.Context, settings *state.Archive) (failed error) {
	rival := state.ArchiveChanged{Action: state.SetRival}
	var reached []state.Location
	for _, at := range settings.InUse() {
		found, err := g.inspect(ctx, at)
		if err != nil && at.ID == settings.Current {
			return err
		}
		if found != "" && rival.Rival == "" {
			rival.Location, rival.Rival = at, found
		}
		if err == nil && g.maySign(at) {
			reached = append(reached, at)
		}
		failed = cmp.Or(failed, err)
	}
	if rival.Rival != g.cfg.Catalog.Snapshot().Archive().Rival && (rival.Rival != "" || failed == nil) {
		if err := g.change(ctx, rival); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(reached, g.isUnsigned) {
		return cmp.Or(g.sign(ctx, reached), failed)
	}
	return failed
}

// maySign reports whether the cluster may write and remove signatures. A copy that did would stop the original's archiving.
func (g *signer) maySign(at state.Location) bool {
	return g.cfg.Archive.Ownership.Standing(at) > archive.Foreign
}

// isUnsigned reports whether a location needs a new signature. Regular ones make a rollback show.
func (g *signer) isUnsigned(at state.Location) bool {
	place := g.place(at.ID)
	return place.alone.IsZero() || time.Since(place.last) > signTicks*g.cfg.Tick
}

func (g *signer) place(id state.LocationID) *signed {
	if g.places == nil {
		g.places = make(map[state.LocationID]*signed)
	}
	if g.places[id] == nil {
		g.places[id] = new(signed)
	}
	return g.places[id]
}

// inspect returns the address of a rival's file at a location. If there is none, and a rival has had time to answer,
// the cluster is alone there.
func (g *signer) inspect(ctx context.Context, at state.Location) (rival string, err error) {
	place, ownership, began := g.place(at.ID), g.cfg.Archive.Ownership, time.Now()
	root, err := g.cfg.Archive.Root(ctx, at)
	if err != nil {
		return "", err
	}
	s, err := g.cfg.Catalog.Refresh(ctx)
	if err != nil {
		return "", err
	}
	before := s.Archive()
	rival, obsolete, err := ownership.FindRival(ctx, before, at)
	if err == nil && g.maySign(at) {
		for _, signature := range obsolete { // before a new number is added, and the catalog forgets an old one
			err = cmp.Or(err, root.RemoveSignature(ctx, signature))
		}
	}
	if err != nil {
		return "", err
	}
	recovered := g.cfg.Catalog.Snapshot().System().Recovered
	switch {
	case rival != "" || recovered != place.recovered:
		place.alone = time.Time{}
	case !place.alone.IsZero() && began.Sub(place.alone) >= answerTicks*g.cfg.Tick:
		ownership.SetAlone(before, at)
	}
	place.rival, place.recovered = rival != "", recovered
	return rival, nil
}

// sign commits a new number, and writes it to some locations, the latest first.
func (g *signer) sign(ctx context.Context, locations []state.Location) (failed error) {
	number := g.cfg.Random()
	if err := g.change(ctx, state.ArchiveChanged{Action: state.AddSignature, Signature: number, Location: locations[0]}); err != nil {
		return err
	}
	for _, at := range locations {
		place := g.place(at.ID)
		root, err := g.cfg.Archive.Root(ctx, at)
		if err == nil {
			err = root.Sign(ctx, archive.Signature{Number: number, Disputed: place.rival})
		}
		place.last, failed = time.Now(), cmp.Or(failed, err)
		if err != nil {
			place.alone = time.Time{}
		} else if !place.rival && place.alone.IsZero() {
			place.alone = place.last
		}
	}
	return failed
}
