package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/statelog"
)

// This file decides when names are enabled. The leader of an empty log enables its first names before it serves.
// All later names wait for Upgrade, because enabling a name makes a rollback to older versions impossible.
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

// mayBeUnnamed reports whether an empty log may belong to an older version of the program, whose commands have no
// names. That is possible if another leader has come before this one, and this version still has State.Apply.
func (r *Replica) mayBeUnnamed(claim *Claim) bool {
	return r.machine.state.Apply != nil && claim.Term() > 1
}

func (s *solo) firstNames(_ context.Context, claim *Claim) (names, error) {
	if s.mayBeUnnamed(claim) {
		return nil, nil
	}
	return s.machine.vocabulary.known, nil
}

func (p *partition) upgrade(ctx context.Context) error { return p.group.Upgrade(ctx) }

// firstNames returns the names to enable in the partition's empty log. Unless another partition of this instance has
// names, it polls the other instances' announcements and the service's other logs until firstNamesOf can decide. The
// partition holds its claim meanwhile, but does not serve.
func (p *partition) firstNames(ctx context.Context, claim *Claim) (names, error) {
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		own := p.group.upgrader.report(p.group.list())
		if len(own.Anywhere) > 0 {
			return own.Anywhere, nil
		}
		own.Unnamed = own.Unnamed || p.mayBeUnnamed(claim)
		others, err := p.group.presence.census(ctx)
		if err == nil && !slices.ContainsFunc(others, func(a announcement) bool { return len(a.Names.Anywhere) > 0 }) {
			err = p.addStoppedLogs(ctx, &own)
		}
		if err != nil {
			p.group.presence.warn(ctx, err)
		} else if first, decided := firstNamesOf(own, others); decided {
			return first, nil
		}
		if !sleep(ctx, pause) {
			return nil, context.Cause(ctx)
		}
	}
}

// addStoppedLogs adds the service's logs that this instance does not run to its report. Otherwise a partition that a new
// version adds first, after all instances were stopped, would look like a new service, and get all names of that version.
//
// Only declared logs that the role may read can be found. Names that this program lacks are left out, since the streams of
// one service may belong to several programs.
func (p *partition) addStoppedLogs(ctx context.Context, own *nameReport) error {
	var logs [][][]byte
	err := p.client.askInTurn(ctx, p.stream, func(conn *conn) (err error) {
		conn.send("SELECT name FROM walle.streams WHERE service = (SELECT service FROM walle.streams WHERE name = $1) "+
			"AND tail_entry_id IS DISTINCT FROM 0", p.stream)
		_, logs, err = conn.rows()
		return err
	})
	if hasCode(err, codeNoColumn) { // a node of release 0.11
		return nil
	}
	if err != nil {
		return err
	}
	for _, row := range logs {
		log := stream(row[0])
		if p.group.Replica(string(log)) != nil {
			continue
		}
		var last result
		err := p.client.askInTurn(ctx, log, func(conn *conn) (err error) {
			last, err = conn.query(log.lastNamesQuery())
			return err
		})
		switch {
		case hasCode(err, codeDenied, codeNoStream, codeNoColumn, codeNoFunction): // the stream is not a log of this program
		case err != nil:
			return err
		case last.row != nil && len(statelog.Parse(last.row[0]).Names) > 0:
			own.Anywhere = own.Anywhere.union(own.Known.intersection(statelog.Parse(last.row[0]).Names))
		default:
			own.Unnamed = true
		}
	}
	return nil
}

// firstNamesOf returns the names to enable in an empty partition. These are the names that other partitions have
// enabled, so that the new partition rules out no further rollback. If all logs are empty, they are the names that
// all instances know. If no log has names but one has entries, there are none. decided is false if the answer depends
// on a log that has not been read yet.
func firstNamesOf(own nameReport, others []announcement) (first names, decided bool) {
	first = own.Anywhere
	common, unnamed, unsure := own.Known, own.Unnamed, own.Unsure
	for _, a := range others {
		first, common = first.union(a.Names.Anywhere), common.intersection(a.Names.Known)
		unnamed, unsure = unnamed || a.Names.Unnamed, unsure || a.Names.Unsure
	}
	if len(first) > 0 || unnamed || len(common) == 0 {
		return first, true
	}
	return common, !unsure
}

// nameReport is the part of an announcement that is about names. It is zero for an instance with the client of 0.11.
type nameReport struct {
	Known      names `json:"known,omitempty"`      // the names in State.Commands
	Anywhere   names `json:"anywhere,omitempty"`   // enabled in one of the instance's partitions
	Everywhere names `json:"everywhere,omitempty"` // enabled in all of its running partitions
	Unnamed    bool  `json:"unnamed,omitempty"`    // a log has entries, and no names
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

func (u *upgrader) report(partitions []*partition) nameReport {
	r := nameReport{Idle: true, Upgrading: u.calls.Load() > 0}
	for _, p := range partitions {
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
		case started && reached > 0:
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
	own := ps.upgrader.report(ps.list())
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
