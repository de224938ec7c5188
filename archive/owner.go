package archive

import (
	"context"
	"errors"
	"sync"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Standing says how sure a cluster is that it is the one to which a location belongs, and not a copy of it (A8).
type Standing uint8

const (
	Unknown     Standing = iota // the node has not read its registration yet
	Foreign                     // no node is at its registered site: the cluster only reads
	Unconfirmed                 // it may be the original after a reboot, or a clone: it adds objects, and deletes none
	Owned
)

// String returns the name that walle.archive shows.
func (s Standing) String() string {
	return [...]string{Unknown: "unknown", Foreign: "foreign", Unconfirmed: "unconfirmed", Owned: "owned"}[s]
}

// Ownership is what this process knows of the locations that its cluster may change. That takes two things:
//
//   - A Standing (A8). It comes from creating or adopting the location, or from the node's registration there.
//   - Being alone (A7). That comes from creating the location, or from finding no rival there
//     (control/archiver/sign.go). A dispute ends it everywhere.
//
// A copy of the disks must have neither, so they are held only in memory. Nodes learn both from each other
// (owner_peers.go). Both end with a recovery of the catalog: without a majority, the nodes could not dispute an adoption.
type Ownership struct {
	service *Service

	mu        sync.Mutex          // guards the rest
	standings map[tenure]Standing // by tenure.anyDispute; they only rise
	alone     map[tenure]bool
}

// tenure is the use of a location between two disputes or recoveries. It is the request of rpc.ArchiveOwned.
type tenure struct {
	Location  state.Location
	Recovered replication.ConfigNumber // as in the configuration of the catalog
	Disputes  uint64
}

func (t tenure) anyDispute() tenure { return tenure{Location: t.Location, Recovered: t.Recovered} }

// tenure returns the one that follows some disputes, and the last recovery that this node knows of.
func (o *Ownership) tenure(at state.Location, disputes uint64) tenure {
	return tenure{at, o.service.cfg.Catalog.Snapshot().System().Recovered, disputes}
}

// title is what a node knows of a tenure. It is the answer of rpc.ArchiveOwned.
type title struct {
	Standing Standing
	Alone    bool
}

var fullTitle = title{Owned, true}

func newOwnership(s *Service) *Ownership {
	return &Ownership{service: s, standings: make(map[tenure]Standing), alone: make(map[tenure]bool)}
}

func (o *Ownership) title(t tenure) title {
	o.mu.Lock()
	defer o.mu.Unlock()
	return title{o.standings[t.anyDispute()], o.alone[t]}
}

// add adds to what this node knows.
func (o *Ownership) add(t tenure, learned title) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.standings[t.anyDispute()] = max(o.standings[t.anyDispute()], learned.Standing)
	o.alone[t] = o.alone[t] || learned.Alone
}

// Standing returns that of the cluster at a location, as far as this node knows.
func (o *Ownership) Standing(at state.Location) Standing {
	return o.title(o.tenure(at, 0)).Standing
}

// SetAlone records that the cluster, whose settings are a, has no rival at a location.
func (o *Ownership) SetAlone(a *state.Archive, at state.Location) {
	o.add(o.tenure(at, a.Disputes), title{Alone: true})
}

var (
	// ErrForeign and ErrUnconfirmed explain these standings.
	ErrForeign     = errors.New("no node has the data directory and the address that are registered in the archive")
	ErrUnconfirmed = errors.New("all nodes were down at once, and each was rebooted or moved")

	errUndecided = errors.New("the cluster has yet to make sure that no copy of it uses the archive")
)

// CheckEvict returns an error if the objects at a location may be another cluster's to delete.
func (o *Ownership) CheckEvict(a *state.Archive, at state.Location) error {
	switch standing := o.Standing(at); {
	case standing == Foreign:
		return ErrForeign
	case a.Disputed(at.ID):
		return &DisputeError{a.Rival}
	case standing == Unknown:
		return errUndecided
	}
	return nil
}

// CheckWrite returns an error unless this node may add objects and replace records at a location.
func (o *Ownership) CheckWrite(a *state.Archive, at state.Location) error {
	if err := o.CheckEvict(a, at); err != nil {
		return err
	}
	if !o.title(o.tenure(at, a.Disputes)).Alone {
		return errUndecided
	}
	return nil
}

// MayDelete reports whether this node may delete objects at a location.
func (o *Ownership) MayDelete(a *state.Archive, at state.Location) bool {
	return o.Standing(at) == Owned && o.CheckWrite(a, at) == nil
}

// Register compares this node's site with its registration at a location, which gives it a standing. If the node may
// write there, it also brings the registration up to date for its next start.
func (o *Ownership) Register(ctx context.Context, at state.Location) error {
	cfg := &o.service.cfg
	root, err := o.service.Root(ctx, at)
	if err != nil {
		return err
	}
	if err := root.Check(ctx); err != nil {
		return err
	}
	found, err := root.registration(ctx, cfg.Self)
	if err != nil {
		return err
	}
	o.add(o.tenure(at, 0), title{Standing: found.grants(cfg.Site)})
	own := registration{cfg.Site, o.Standing(at) == Owned}
	mayWrite := func() bool { return o.CheckWrite(cfg.Catalog.Snapshot().Archive(), at) == nil }
	if found == own || !mayWrite() {
		return nil
	}
	// An adoption may have removed the registration, and only a majority can dispute that. The search waits for one, which
	// may be that of a recovery.
	if rival, _, err := o.FindRival(ctx, cfg.Catalog.Snapshot().Archive(), at); err != nil || rival != "" || !mayWrite() {
		return err
	}
	return root.register(ctx, cfg.Self, own)
}

// Establish is Standing for a statement. That may come before the node's jobs, so it does their work first.
func (o *Ownership) Establish(ctx context.Context, at state.Location) Standing {
	if o.Standing(at) < Owned {
		_ = o.Register(ctx, at) // another node may know
		o.Learn(ctx)
	}
	return o.Standing(at)
}
