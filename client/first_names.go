package client

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/statelog"
)

// This file decides which names the leader of an empty log enables before it serves.

// mayBeUnnamed reports whether an empty log may belong to an older version of the program, whose commands have no
// names. That is possible if this version still has State.Apply, and another leader has come before this one.
//
// A term above 1 does not prove such a leader: a repeated CLAIM uses up a term too, and so do two instances that claim at
// the same moment. So the history of claims decides.
func (r *Replica) mayBeUnnamed(ctx context.Context, claim *Claim) (bool, error) {
	if r.machine.state.Apply == nil || claim.Term() == 1 {
		return false, nil
	}
	var found result
	err := r.client.askInTurn(ctx, r.stream, func(conn *conn) (err error) {
		found, err = conn.query("SELECT count(*), min(first_term), min(began), "+
			"(SELECT created_at FROM walle.streams WHERE name = $1 AND service IS NOT NULL) FROM walle.claims WHERE stream = $1", r.stream)
		return err
	})
	if err != nil { // a node of release 0.11 has no history
		return true, context.Cause(ctx)
	}
	history := claimHistory{
		periods: bigint(found.row[0]), firstTerm: bigint(found.row[1]), hasService: found.row[3] != nil,
		delay: time.Duration(bigint(found.row[2])-bigint(found.row[3])) * time.Microsecond,
	}
	return !history.showsFirstLeader(), nil
}

// claimHistory sums up a stream's rows in walle.claims.
type claimHistory struct {
	periods, firstTerm int64
	hasService         bool
	delay              time.Duration // from the creation of the stream to the first period; valid only if hasService
}

// showsFirstLeader reports whether the present leader is the stream's first.
//
// One period is not enough, since the history lacks the leaders from before a restore, and from before cluster version 14.
// So if the period does not begin with term 1, the stream must be new: it was created moments before, on a cluster that
// knows services, and not by a restore. A restore or a recovery sets the upper 32 bits of the term.
func (h claimHistory) showsFirstLeader() bool {
	isNew := h.hasService && h.delay < time.Minute && h.firstTerm>>32 == 0
	return h.periods == 1 && (h.firstTerm == 1 || isNew)
}

func (s *solo) firstNames(ctx context.Context, claim *Claim) (names, error) {
	if unnamed, err := s.mayBeUnnamed(ctx, claim); unnamed || err != nil {
		return nil, err
	}
	return s.machine.vocabulary.known, nil
}

// firstNames returns the names to enable in the partition's empty log. Unless another partition of this instance has
// names, it waits for a poll that can decide. The partition holds its claim meanwhile, but does not serve.
func (p *partition) firstNames(ctx context.Context, claim *Claim) (names, error) {
	own := p.group.nameReport()
	if len(own.Anywhere) > 0 {
		return own.Anywhere, nil
	}
	if !own.Unnamed {
		unnamed, err := p.mayBeUnnamed(ctx, claim)
		if err != nil {
			return nil, err
		}
		if unnamed { // the other empty partitions must stay without names too
			p.wasLed.Store(true)
			p.group.presence.announceSoon()
		}
	}
	for {
		if poll, err := p.group.namePoller.next(ctx, p.pollNames); poll.decided || err != nil {
			return poll.first, err
		}
	}
}

// namePoll is the outcome of one attempt to find the first names. It holds for all empty partitions of an instance.
type namePoll struct {
	first   names
	decided bool
	err     error
}

// namePoller lets the empty partitions of an instance share their polls. A poll lists all streams of the service. If
// each partition made its own, the cost of starting a new service would grow with the square of its partitions.
type namePoller struct {
	turn          chan struct{} // a lock that is held during a poll; it guards what follows
	last          namePoll
	began, nextAt time.Duration // by now(): when the last poll began, and when the next one may begin
}

// next returns the outcome of a poll that has begun after this call. It calls poll unless another caller has done so.
func (n *namePoller) next(ctx context.Context, poll func(context.Context) namePoll) (namePoll, error) {
	asked := now()
	select {
	case n.turn <- struct{}{}:
		defer func() { <-n.turn }()
	case <-ctx.Done():
		return namePoll{}, context.Cause(ctx)
	}
	if n.began <= asked && sleep(ctx, n.nextAt-now()) {
		began := now()
		outcome := poll(ctx)
		if ctx.Err() == nil {
			n.last, n.began, n.nextAt = outcome, began, now()+lookEvery
		}
		if outcome.err != nil {
			n.nextAt = now() + time.Second
		}
	}
	return n.last, context.Cause(ctx)
}

// pollNames looks at this instance's partitions, the other instances' announcements and the service's other logs.
//
// Only a new service has to wait for all of these. If this instance already has a log with names or an unnamed log, the
// service is not new. Then pollNames waits for about a second, and otherwise decides from what this instance knows.
func (p *partition) pollNames(ctx context.Context) namePoll {
	own := p.group.nameReport()
	if len(own.Anywhere) > 0 {
		return namePoll{first: own.Anywhere, decided: true}
	}
	asking, stop := context.WithCancel(ctx)
	var timer sync.WaitGroup
	defer timer.Wait()
	defer stop()
	timer.Go(func() {
		for sleep(asking, time.Second) {
			if p.group.nameReport().isEstablished() {
				stop()
			}
		}
	})
	others, err := p.group.presence.census(asking)
	if err == nil && !slices.ContainsFunc(others, func(a announcement) bool { return len(a.Names.Anywhere) > 0 }) {
		err = p.addStoppedLogs(asking, &own)
	}
	if err == nil {
		first, decided := firstNamesOf(own, others)
		return namePoll{first: first, decided: decided}
	}
	if own = p.group.nameReport(); !own.isEstablished() && ctx.Err() == nil {
		p.client.log().Warn("walle: empty partitions do not lead, because their first names are unknown", "error", err)
	}
	return namePoll{first: own.Anywhere, decided: own.isEstablished(), err: err}
}

// isEstablished reports whether one of the logs shows that the service is not new.
func (r nameReport) isEstablished() bool { return r.Unnamed || len(r.Anywhere) > 0 }

// addStoppedLogs adds the service's logs that this instance does not run to its report. Otherwise a partition that a new
// version adds first, after all instances were stopped, would look like a new service, and get all names of that version.
//
// Only declared logs that the role may read can be found. Names that this program lacks are left out, since the streams of
// one service may belong to several programs.
func (p *partition) addStoppedLogs(ctx context.Context, own *nameReport) error {
	var logs [][][]byte
	err := p.client.askInTurn(ctx, p.stream, func(conn *conn) (err error) {
		conn.send("SELECT name FROM walle.streams WHERE service = coalesce((SELECT service FROM walle.streams WHERE name = $1), $2) "+
			"AND tail_entry_id IS DISTINCT FROM 0", p.stream, p.service)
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
		var enabled []string
		var isLog bool
		err := p.client.askInTurn(ctx, log, func(conn *conn) (err error) {
			enabled, isLog, err = log.lookUpNames(conn)
			return err
		})
		switch {
		case hasCode(err, codeDenied, codeNoStream, codeNoColumn, codeNoFunction): // the stream is not a log of this program
		case err != nil:
			return err
		case isLog:
			own.Anywhere, own.Unnamed = own.Anywhere.union(own.Known.intersection(enabled)), own.Unnamed || len(enabled) == 0
		}
	}
	return nil
}

// lookUpNames returns the names that a stream has enabled. isLog is false if the stream is empty, or if its last entry
// was not written by Replicate.
func (s stream) lookUpNames(conn *conn) (enabled []string, isLog bool, err error) {
	last, err := conn.query(fmt.Sprintf("SELECT substr(data, 1, %d) FROM %s ORDER BY entry_id DESC LIMIT 1", statelog.MaxHeaderBytes, s.sql()))
	if err != nil || last.row == nil || statelog.Parse(last.row[0]).Kind == statelog.Foreign {
		return nil, false, err
	}
	if last, err = conn.query(s.lastNamesQuery()); err != nil || last.row == nil {
		return nil, true, err
	}
	return statelog.Parse(last.row[0]).Names, true, nil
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
