package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/walle-log/walle/tools/contest"
)

func (s *site) record(m contest.Metric, value float64) {
	if s.ctx.Err() == nil {
		s.table.Add(s.name, m, value)
	}
}

func (s *site) setUp() {
	s.start(0)
	s.await(0, "/primary")
	s.start(1)
	s.await(1, s.manager.standbyCheck())
	s.sql(0, "CREATE TABLE marks (kind text)")
	s.run("pgbench", "-iq", fmt.Sprint("--scale=", s.scale), s.url(0))
	s.awaitReplay(1, 0)
}

// rate measures one round, and leaves no work behind for the other manager's turn.
func (s *site) rate(title string, measure func() float64) {
	s.sql(0, "CHECKPOINT")
	s.record(contest.Rate(title), measure())
	if s.processes[serverName(1)] != nil {
		s.awaitReplay(1, 0)
	}
}

func (s *site) measureAlone() {
	s.record(contest.Cost("peak memory of the primary's manager", "%.0f MiB"), float64(s.processes[serverName(0)].PeakMemory()>>20))
	s.kill(serverName(1))
	const alone = "pgbench, 16 clients, no standby"
	if s.commit(0, 10*time.Second) != nil {
		s.table.Note(s.name, alone, "commits wait")
		return
	}
	for range s.rounds {
		s.rate(alone, s.pgbench)
	}
}

func (s *site) numberAfter(label, text string) (number float64) {
	_, rest, _ := strings.Cut(text, label)
	if _, err := fmt.Sscan(rest, &number); err != nil {
		s.fail(fmt.Errorf("no number after %q in %q", label, text))
	}
	return number
}

func (s *site) pgbench() float64 {
	return s.numberAfter("tps =", s.run("pgbench", "--client=16", fmt.Sprintf("--time=%.0f", s.duration.Seconds()), s.url(0)))
}

// load times one large transaction until it is acknowledged. A third of each row's text is random.
func (s *site) load() float64 {
	began := time.Now()
	s.sql(0, fmt.Sprintf("CREATE TABLE bulk AS SELECT n, md5(n::text)::char(96) FROM (SELECT generate_series(1, %d) AS n) AS g", s.rows))
	defer s.sql(0, "DROP TABLE bulk")
	return float64(s.rows) / time.Since(began).Seconds()
}

const insert = "INSERT INTO marks VALUES ('probe')"

// commit waits until a server acknowledges a commit.
func (s *site) commit(i int, limit time.Duration) error {
	return contest.Poll(s.ctx, limit, func(ctx context.Context) error {
		_, err := s.query(ctx, i, insert)
		return err
	})
}

// interruption returns the seconds from the last commit on one server to the first on another.
func (s *site) interruption(from, to int, cause func()) float64 {
	s.await(to, s.manager.standbyCheck())
	s.sql(from, "CHECKPOINT")
	s.awaitReplay(to, from)
	s.sql(to, "CHECKPOINT") // so that it restarts quickly
	var causing sync.WaitGroup
	defer causing.Wait()
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	causing.Go(cause)
	var last time.Time
	for err := error(nil); err == nil; _, err = s.query(ctx, from, insert) {
		last = time.Now()
	}
	s.must(s.commit(to, patience))
	return time.Since(last).Seconds()
}

func (s *site) measureFaults() {
	s.start(1)
	s.record(contest.Cost("writes pause for a switch", "%.1f s"), s.interruption(0, 1, func() { s.run(s.manager.switchTo(s, 0, 1)...) }))

	s.await(0, s.manager.standbyCheck())
	s.start(2) // Patroni's next primary needs a standby
	s.await(2, "/replica")
	s.awaitReplay(2, 1)
	s.sql(2, "CHECKPOINT")
	primary, standby := s.killPrimary()

	// The former primary is down during these commits, and is the only server left afterwards.
	const commits = 100
	for range commits {
		s.sql(primary, "INSERT INTO marks VALUES ('last')")
	}
	s.kill(serverName(primary))
	s.kill(serverName(standby))
	s.start(1)
	outcome := "the third takes over"
	if s.commit(1, 90*time.Second) != nil {
		outcome = "no primary after 90 s; the third is left"
	}
	s.table.Note(s.name, "the primary and its standby are lost together", "%s with %s of the last %d commits",
		outcome, s.sql(1, "SELECT count(*) FROM marks WHERE kind = 'last'"), commits)
}

// killPrimary kills server 1, and returns the roles of the others afterwards.
func (s *site) killPrimary() (primary, standby int) {
	primary, standby = 0, 2
	s.sql(1, insert)
	began := time.Now()
	s.kill(serverName(1))
	s.must(contest.Poll(s.ctx, patience, func(ctx context.Context) error {
		primary, standby = standby, primary
		_, err := s.query(ctx, primary, insert)
		return err
	}))
	s.record(contest.Cost("writes pause after kill -9", "%.1f s"), time.Since(began).Seconds())
	return primary, standby
}
