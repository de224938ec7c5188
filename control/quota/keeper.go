// Package quota measures how many bytes the streams of each role store, and knows which roles have reached their
// max_stored_bytes. It deletes nothing and refuses nothing: sessions ask it before an append, so the quota never
// affects renewals, trims or the logs of consumers.
//
// Each node measures by itself, by asking the members of the streams (measure.go), and keeps the result in memory. So
// the quota needs no writer of the catalog, and lags by the time between two measurements. Nothing is measured unless
// a role has a quota, or walle.roles or a metrics scrape asks for sizes.
//
// Start at Keeper.BeforeAppend.
//
// To test it: go test ./pgfront ./server/sim
package quota

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/beat"
	"github.com/walle-log/walle/replication"
)

// A measurement takes time in proportion to the number of streams, and so does the pause before the next one.
const (
	checkEvery = time.Second
	// busyPerStream applies to a role whose streams get appends from this node's sessions. The pause between
	// measurements is busyPerStream times the number of that role's streams.
	busyPerStream = time.Millisecond
	// idlePerStream applies to all other roles. The pause is idlePerStream times the number of all streams.
	idlePerStream = 20 * time.Millisecond
	// spreadPause is the pause between two calls of a measurement for StoredLately. It spreads the measurement over a
	// quarter of its period. Without the pause, scrapes of all nodes with 10,000 streams would delay appends for
	// seconds.
	spreadPause = streamsPerCall * idlePerStream / 4
)

// Keeper has one node's measurements. Any goroutine may call it.
type Keeper struct {
	Catalog *catalog.Catalog
	Engine  *engine.Engine
	Alive   func(replication.NodeID) bool // whether a node is this one or connected to it

	indexes atomic.Pointer[IndexSizer]
	inUse   atomic.Bool // some role has a quota
	owners  sync.Map    // rights.OID → *owner
}

// owner is what is known of one role.
type owner struct {
	last     atomic.Pointer[measurement] // never nil
	appended atomic.Bool                 // a session has tried to append since Run measured last
}

func (k *Keeper) owner(role rights.OID) *owner {
	known, ok := k.owners.Load(role)
	if !ok {
		fresh := new(owner)
		fresh.last.Store(new(measurement))
		known, _ = k.owners.LoadOrStore(role, fresh)
	}
	return known.(*owner)
}

// isOlder reports whether the last measurement began at least streams × perStream ago.
func (o *owner) isOlder(streams int, perStream time.Duration) bool {
	return time.Since(o.last.Load().began) >= time.Duration(streams)*perStream
}

// Excess compares what a role stores with its quota.
type Excess struct {
	Role          string
	Stored, Limit int64 // bytes
	Indexes       int64 // as in Size
}

// excess compares a role's last measurement with its current quota, so a raised quota applies at once.
func (k *Keeper) excess(r *rights.Role) (e Excess, reached bool) {
	e = Excess{Role: r.Name, Limit: r.MaxStoredBytes()}
	if e.Limit == rights.NoLimit {
		return e, false
	}
	last := k.owner(r.OID).last.Load()
	e.Stored, e.Indexes = last.Stored, last.Indexes
	return e, e.Stored >= e.Limit
}

// BeforeAppend reports whether the owner of a stream has reached its quota, and makes Run measure that role soon.
func (k *Keeper) BeforeAppend(s *state.Snapshot, stream replication.StreamID) (e Excess, reached bool) {
	if !k.inUse.Load() {
		return e, false
	}
	d, _ := s.StreamByID(stream)
	r, ok := s.Rights().ByOID(d.Access.Owner)
	if !ok {
		return e, false
	}
	if o := k.owner(r.OID); !o.appended.Load() {
		o.appended.Store(true)
	}
	return k.excess(r)
}

// WouldExceed reports whether adding bytes would take the owner of a stream over its quota. It takes a new
// measurement.
func (k *Keeper) WouldExceed(ctx context.Context, stream replication.StreamID, bytes int64) (e Excess, exceeds bool) {
	s := k.Catalog.Snapshot()
	d, _ := s.StreamByID(stream)
	r, ok := s.Rights().ByOID(d.Access.Owner)
	if !ok {
		return e, false
	}
	return k.RoleWouldExceed(ctx, r, bytes)
}

// RoleWouldExceed is like WouldExceed, but takes the owner, so it also works for streams that do not exist yet. r may
// have the uncommitted changes of a transaction.
func (k *Keeper) RoleWouldExceed(ctx context.Context, r *rights.Role, bytes int64) (e Excess, exceeds bool) {
	if r.MaxStoredBytes() == rights.NoLimit {
		return e, false
	}
	k.stored(ctx, []*rights.Role{r}, 0, func(*state.Snapshot, rights.OID) bool { return true })
	e, _ = k.excess(r)
	return e, e.Stored+bytes > e.Limit
}

// Reached returns the roles that have reached their quotas.
func (k *Keeper) Reached() map[rights.OID]Excess { return k.using(1) }

// HalfUsed returns the roles that store at least half of their quotas.
func (k *Keeper) HalfUsed() map[rights.OID]Excess { return k.using(2) }

// using returns the roles that store at least their quota divided by divisor.
func (k *Keeper) using(divisor int64) map[rights.OID]Excess {
	if !k.inUse.Load() {
		return nil
	}
	all := make(map[rights.OID]Excess)
	for _, r := range k.Catalog.Snapshot().Rights().Roles() {
		if e, _ := k.excess(r); e.Limit != rights.NoLimit && e.Stored >= e.Limit/divisor {
			all[r.OID] = e
		}
	}
	return all
}

// Stored returns how many bytes the streams of some roles store. It leaves out a role if no member of one of its streams
// has answered.
func (k *Keeper) Stored(ctx context.Context, roles []*rights.Role) map[rights.OID]Size {
	return k.stored(ctx, roles, 0, func(s *state.Snapshot, role rights.OID) bool {
		return k.owner(role).isOlder(s.Owned(role), busyPerStream)
	})
}

// StoredLately is like Stored, but for a caller that asks repeatedly. It accepts older measurements, and spreads new
// ones over a longer time.
func (k *Keeper) StoredLately(ctx context.Context, roles []*rights.Role) map[rights.OID]Size {
	return k.stored(ctx, roles, spreadPause, k.isOutdated)
}

func (k *Keeper) isOutdated(s *state.Snapshot, role rights.OID) bool {
	return k.owner(role).isOlder(s.Len(), idlePerStream)
}

// isDue reports whether Run has to measure a role now.
func (k *Keeper) isDue(s *state.Snapshot, role rights.OID) bool {
	o := k.owner(role)
	return (o.isOlder(s.Owned(role), busyPerStream) && o.appended.Swap(false)) || k.isOutdated(s, role)
}

// stored measures the roles that are due, and returns the sizes of all given roles. The parameter pause is the time
// that it waits between two calls to a node.
func (k *Keeper) stored(ctx context.Context, roles []*rights.Role, pause time.Duration,
	due func(*state.Snapshot, rights.OID) bool) map[rights.OID]Size {
	s := k.Catalog.Snapshot()
	dueRoles := slices.DeleteFunc(slices.Clone(roles), func(r *rights.Role) bool { return !due(s, r.OID) })
	for role, m := range k.measure(ctx, s, dueRoles, pause) {
		if last := &k.owner(role).last; ctx.Err() == nil && !m.began.Before(last.Load().began) {
			last.Store(m)
		}
	}
	all := make(map[rights.OID]Size)
	for _, r := range roles {
		if m := k.owner(r.OID).last.Load(); m.complete {
			all[r.OID] = m.Size
		}
	}
	return all
}

// Run measures the roles that have a quota, until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	var seen *rights.State
	var limited []*rights.Role
	var tick <-chan time.Time
	for {
		changed := k.Catalog.Watch()
		if now := k.Catalog.Snapshot().Rights(); now != seen {
			seen, limited = now, k.adopt(now)
		}
		if tick == nil && len(limited) > 0 {
			k.stored(ctx, limited, 0, k.isDue)
			tick = time.After(beat.Next(checkEvery))
		}
		select {
		case <-changed:
		case <-tick:
			tick = nil
		case <-ctx.Done():
			return
		}
	}
}

// adopt forgets the roles that were dropped, and returns those that have a quota.
func (k *Keeper) adopt(roles *rights.State) (limited []*rights.Role) {
	for role := range k.owners.Range {
		if _, exists := roles.ByOID(role.(rights.OID)); !exists {
			k.owners.Delete(role)
		}
	}
	for _, r := range roles.Roles() {
		if r.MaxStoredBytes() != rights.NoLimit {
			limited = append(limited, r)
		}
	}
	k.inUse.Store(len(limited) > 0)
	return limited
}
