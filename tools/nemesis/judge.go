package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
)

// judgePatience is how long a node may take to return a whole stream, and a replica to get
// missing entries, when all faults are over and no client appends.
const judgePatience = 2 * time.Minute

// judge claims every stream a last time, reads it back from every node, and checks the record.
func (r *run) judge(ctx context.Context) error {
	if !r.failed() { // otherwise the long wait would only delay the report
		if err := r.newOperator(ctx).everywhere("the copies of all streams are complete", copiesComplete(0)); err != nil {
			r.fail("%v", err)
		}
	}
	if r.cfg.cluster.archive && !r.failed() {
		r.judgeArchive(ctx)
	}
	r.judgeConsumers(ctx)
	for _, s := range r.streams {
		tail, err := r.settle(ctx, s)
		if err != nil {
			r.fail("%s cannot be settled any more: %v", s.Name, err)
			continue
		}
		for _, n := range r.cluster.members() {
			for _, consistency := range []string{"linearizable", "default"} {
				if err := r.retry(ctx, func(ctx context.Context) error { return r.readBack(ctx, s, n, consistency, tail) }); err != nil {
					r.fail("%s cannot be read from %s with consistency %s: %v", s.Name, n.name, consistency, err)
				}
			}
		}
		if err := r.retry(ctx, func(ctx context.Context) error { return r.converged(ctx, s, tail) }); err != nil {
			r.fail("the replicas of %s are not equal: %v", s.Name, err)
		}
		began := r.now()
		s.Check(tail)
		r.say("%s: %d entries read from every node, and checked in %v", s.Name, tail, (r.now() - began).Round(time.Millisecond))
	}
	r.judgeQueues(ctx)
	r.judgeAging(ctx)
	r.judgeNames(ctx)
	for _, n := range r.cluster.members() {
		if err := r.retry(ctx, func(ctx context.Context) error { return r.cluster.ready(ctx, n) }); err != nil {
			r.fail("%s is not ready: %v", n.name, err)
		}
	}
	r.countExits(r.cluster.nodes...)
	return ctx.Err()
}

// retry repeats f until it succeeds or judgePatience is over.
func (r *run) retry(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, judgePatience)
	defer cancel()
	for {
		err := f(ctx)
		if err == nil || errors.Is(err, errHopeless) {
			return err
		}
		if pause(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}

// errHopeless ends a retry early.
var errHopeless = errors.New("a wrong answer")

// settle claims a stream by force. After that its log does not change any more.
func (r *run) settle(ctx context.Context, s *stream) (tail int64, err error) {
	if s.Shared {
		return r.settleShared(ctx, s)
	}
	err = r.retry(ctx, func(ctx context.Context) error {
		return r.with(ctx, r.cluster.members()[0], func(conn *pgx.Conn) error {
			if _, err := conn.Exec(ctx, fmt.Sprintf("CLAIM STREAM %s FORCE", s.Name)); err != nil {
				return err
			}
			return conn.QueryRow(ctx, "SELECT coalesce(max(entry_id), 0) FROM "+s.Name).Scan(&tail)
		})
	})
	return tail, err
}

// with calls f with a session on a node.
func (r *run) with(ctx context.Context, n *node, f func(*pgx.Conn) error) error {
	conn, err := r.cluster.connect(ctx, n.number, settings)
	if err != nil {
		return err
	}
	err = f(conn)
	closeSession(conn)
	return err
}

// readBack reads a whole stream from a node, and compares it with everything that clients saw.
func (r *run) readBack(ctx context.Context, s *stream, n *node, consistency string, tail int64) error {
	c := cursor{stream: s, who: "last reader at " + n.name}
	return r.with(ctx, n, func(conn *pgx.Conn) error {
		archived, err := r.lastArchived(ctx, conn, s)
		if err != nil {
			return err
		}
		if _, err := conn.Exec(ctx, "SET read_consistency = '"+consistency+"'"); err != nil {
			return err
		}
		var first int64
		if err := conn.QueryRow(ctx, "SELECT coalesce(min(entry_id), 0) FROM "+s.Name).Scan(&first); err != nil {
			return err
		}
		switch allowed, evicts := s.trimmed.Load(), consistency == "local" && archived > 0; {
		case evicts && first == 0 && archived == tail:
			return nil
		case evicts && first > max(archived+1, allowed):
			return fmt.Errorf("it begins with entry %d, and the archive ends with %d", first, archived)
		case !evicts && first > max(1, allowed):
			s.Complain("%s begins with entry %d, although no client asked for a trim beyond %d", n.name, first, allowed)
			return errHopeless
		}
		c.tail = first
		if _, err := c.read(ctx, conn, r.now); err != nil {
			return err
		}
		if c.tail != tail {
			return fmt.Errorf("it ends at %d, not at %d", c.tail, tail)
		}
		if s.keyed {
			return readVersions(ctx, conn, s)
		}
		return nil
	})
}

// converged checks that every replica has the whole stream.
func (r *run) converged(ctx context.Context, s *stream, tail int64) error {
	return r.with(ctx, r.cluster.members()[0], func(conn *pgx.Conn) error {
		rows, err := conn.Query(ctx, "SELECT node, reached, coalesce(flush, 0), coalesce(commit, 0), coalesce(missing, 0) FROM walle.replicas WHERE stream = $1", s.Name)
		if err != nil {
			return err
		}
		defer rows.Close()
		var members []string
		for rows.Next() {
			var name string
			var reached bool
			var flush, commit, missing int64
			if err := rows.Scan(&name, &reached, &flush, &commit, &missing); err != nil {
				return err
			}
			if !reached || flush != tail || commit != tail || missing != 0 {
				return fmt.Errorf("the log ends at %d; replica on %s: reached %t, flush %d, commit %d, missing %d", tail, name, reached, flush, commit, missing)
			}
			members = append(members, name)
		}
		if err := rows.Err(); err != nil {
			return err
		}
		if len(members) != s.replicas {
			return fmt.Errorf("there are %d replicas, not %d", len(members), s.replicas)
		}
		return r.verify(ctx, s, members, tail)
	})
}

// verify lets each member read its own copy from its disk, whatever it reports about it.
func (r *run) verify(ctx context.Context, s *stream, members []string, tail int64) error {
	query := fmt.Sprintf("SELECT coalesce(max(entry_id), 0), count(*) FILTER (WHERE status <> 'ok') FROM walle.verify('%s')", s.Name)
	for _, n := range r.cluster.members() {
		if !slices.Contains(members, n.name) {
			continue
		}
		if err := r.readBack(ctx, s, n, "local", tail); err != nil {
			return fmt.Errorf("the copy on %s: %w", n.name, err)
		}
		var archived, last, bad int64
		err := r.with(ctx, n, func(conn *pgx.Conn) (err error) {
			archived, err = r.lastArchived(ctx, conn, s)
			return errors.Join(err, conn.QueryRow(ctx, query).Scan(&last, &bad))
		})
		if err != nil {
			return err
		}
		if max(archived, last) != tail || bad > 0 {
			return fmt.Errorf("the log ends at %d; the copy on %s ends at %d, and %d runs of it are missing or damaged", tail, n.name, last, bad)
		}
	}
	return nil
}
