package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
)

// This file decides when names are enabled. The leader of an empty log enables its first names before it serves
// (first_names.go). All later names wait for Upgrade, because enabling a name makes a rollback to older versions
// impossible.
//
// Rejected: enabling a name as soon as all instances have it, as etcd does. A service has no list of its members,
// and a rollback would become impossible just when the deployment is complete.

var errNoCommands = errors.New("State.Commands is empty, so there is nothing to enable")

// Upgrade enables all names of State.Commands, for good. Call it once every instance runs this version, and you no longer
// want to roll back: an instance that lacks one of the names stops with ErrOutdated. If the names are enabled, Upgrade does
// nothing. After an error, call it again.
//
// The instances of [Client.Replicate] do not know each other's names. So only their leader can upgrade, others get
// ErrNotLeader, and older instances do not hold it up. For a partition, this is [Partitions.Upgrade].
func (r *Replica) Upgrade(ctx context.Context) error { return r.driver.upgrade(ctx) }

func (s *solo) upgrade(ctx context.Context) error {
	known := s.machine.vocabulary.known
	if len(known) == 0 {
		return errNoCommands
	}
	if len(s.machine.vocabulary.enabledNames().lacks(known)) == 0 {
		return nil
	}
	g, err := s.leading()
	if err != nil {
		return err
	}
	return g.enable(ctx, known)
}

func (p *partition) upgrade(ctx context.Context) error { return p.group.Upgrade(ctx) }

// nameReport is the part of an announcement that is about names. It is zero for an instance with the client of 0.11.
type nameReport struct {
	Known      names `json:"known,omitempty"`      // the names in State.Commands
	Anywhere   names `json:"anywhere,omitempty"`   // enabled in one of the instance's partitions
	Everywhere names `json:"everywhere,omitempty"` // enabled in all of its running partitions
	Unnamed    bool  `json:"unnamed,omitempty"`    // a log has no names, although it has entries or may have had an unnamed leader
	Unsure     bool  `json:"unsure,omitempty"`     // a log has not been read far enough to tell
	Idle       bool  `json:"idle,omitempty"`       // no partition runs, so the instance has no say
	Upgrading  bool  `json:"upgrading,omitempty"`  // the leaders should enable the known names
}

// upgrader is an instance's part in the upgrades of its service. While Upgrade runs on an instance, that instance sets
// nameReport.Upgrading in its announcements. Each leader that reads such an announcement enables the names in its own log.
type upgrader struct {
	calls     atomic.Int32          // the number of running calls of Upgrade on this instance
	requested atomic.Pointer[names] // the names that any live instance has requested
	changed   event                 // requested has changed
}

func (ps *Partitions) nameReport() nameReport {
	r := nameReport{Idle: true, Upgrading: ps.upgrader.calls.Load() > 0}
	for _, p := range ps.list() {
		// The names are read last. Otherwise a log that gets its names just now would seem to have entries and no names.
		open, started, reached, tail := p.isOpen(), p.compared.Load() >= 0, p.machine.reached.Load(), p.machine.tail.Load()
		enabled := p.machine.vocabulary.enabledNames()
		stopped := p.ctx.Err() != nil
		// A partition in its first replay is left out, because it may not have reached the latest names yet.
		if (started || stopped) && len(r.Anywhere.lacks(enabled)) > 0 {
			r.Anywhere = r.Anywhere.union(enabled)
		}
		if stopped {
			r.Unnamed = r.Unnamed || tail > 0
			continue
		}
		if r.Idle {
			r.Known, r.Everywhere, r.Idle = p.machine.vocabulary.known, enabled, false
		}
		if len(enabled.lacks(r.Everywhere)) > 0 {
			r.Everywhere = r.Everywhere.intersection(enabled)
		}
		switch {
		case started && len(enabled) > 0:
		case started && reached > 0, p.wasLed.Load():
			r.Unnamed = true
		case !open || tail > 0:
			r.Unsure = true
		}
	}
	return r
}

// noteRoster passes the requests of a new roster on to the leaders. It reports whether there are any.
func (u *upgrader) noteRoster(r *roster) bool {
	var requested names
	for _, i := range r.instances {
		if i.Names.Upgrading && now() < i.expires {
			requested = requested.union(i.Names.Known)
		}
	}
	if before := u.requested.Swap(&requested); before == nil || !slices.Equal(*before, requested) {
		u.changed.notify()
	}
	return len(requested) > 0
}

// serve enables the requested names in the log of a leader, until ctx ends. It leaves out those that the leader
// lacks: a stray announcement must not stop the service for good. If such a leader has started since Upgrade made
// its check, the next check reports its missing names.
func (u *upgrader) serve(ctx context.Context, g *reign) {
	r, v := g.replica, &g.replica.machine.vocabulary
	var missing names
	isDue := func() bool {
		if requested := u.requested.Load(); requested != nil {
			missing = v.enabledNames().lacks(v.known.intersection(*requested))
		}
		return len(missing) > 0
	}
	for u.changed.await(ctx, isDue) == nil && ctx.Err() == nil {
		if err := g.enable(ctx, missing); err != nil && sleep(ctx, time.Second) {
			r.client.log().Warn("walle: cannot enable the names of an upgrade", "stream", string(r.stream), "error", err)
		}
	}
}

// Upgrade enables all names of State.Commands, for good, in all partitions of all live instances, whoever leads them. Call
// it on any instance once all run this version, and you no longer want to roll back: an instance that lacks one of the
// names stops with ErrOutdated.
//
// Upgrade fails with ErrOutdated, and enables nothing, while a live instance lacks a name. An instance that has crashed
// counts for up to seven seconds, and one that is ReadOnly does not count. After any other error, some partitions may have
// the names: call Upgrade again.
func (ps *Partitions) Upgrade(ctx context.Context) error {
	ctx, cancel := either(ctx, ps.ctx)
	defer cancel()
	if ps.opts.ReadOnly {
		return errors.New("an instance that is ReadOnly cannot upgrade")
	}
	unfinished, err := ps.checkUpgrade(ctx)
	if err != nil || unfinished == "" {
		return err
	}
	ps.upgrader.calls.Add(1)
	ps.presence.announceSoon()
	defer ps.presence.announceSoon()
	defer ps.upgrader.calls.Add(-1)
	for unfinished != "" {
		sleep(ctx, lookEvery)
		still, err := ps.checkUpgrade(ctx)
		if err != nil { // it must not wrap ErrOutdated, which says that nothing was enabled
			return fmt.Errorf("the upgrade is incomplete in a partition of instance %q, so call Upgrade again: %w",
				unfinished, withoutOutdated(err))
		}
		unfinished = still
	}
	return nil
}

func withoutOutdated(err error) error {
	if errors.Is(err, ErrOutdated) {
		return errors.New(err.Error())
	}
	return err
}

// checkUpgrade fails if an instance lacks one of this program's names. Otherwise it returns the name of an
// instance that has a partition in which some names are not enabled yet, or "" if there is none.
func (ps *Partitions) checkUpgrade(ctx context.Context) (unfinished string, err error) {
	own := ps.nameReport()
	switch {
	case own.Idle:
		return "", errors.New("this instance has no partition that runs")
	case len(own.Known) == 0:
		return "", errNoCommands
	case len(own.Everywhere.lacks(own.Known)) > 0:
		unfinished = ps.presence.self
	}
	others, err := ps.presence.census(ctx)
	if err != nil {
		return "", err
	}
	for _, a := range others {
		if missing := a.Names.Known.lacks(own.Known); len(missing) > 0 {
			return "", fmt.Errorf("%w: instance %q lacks %v. Replace or stop it first", ErrOutdated, a.Instance, missing)
		}
		if len(a.Names.Everywhere.lacks(own.Known)) > 0 {
			unfinished = a.Instance
		}
	}
	return unfinished, nil
}
