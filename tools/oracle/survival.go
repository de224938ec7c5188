package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	survivorMiB = 512
	// mostFaults is how many faults end the campaign. Until then, the node is restarted after each fault, so that one
	// fault does not hide the others.
	mostFaults  = 50
	leaderLease = 5 * time.Second
	// Each statement runs with the statement_timeout in survivorTimeout. The constant patience is the time within which
	// its answer has to arrive, even on a busy machine.
	survivorTimeout, patience = "set statement_timeout = '200ms'", 20 * time.Second
)

// survival is a campaign of distorted statements on one small node. The node must stay within its memory, answer each
// statement in time and without XX000, and keep the lease of a leader.
type survival struct {
	*campaign
	node  *temporaryNodes
	panel panel // makes nested queries
	next  atomic.Int64

	faults, appends int

	mu       sync.Mutex // guards what follows
	codes    map[string]int
	internal map[string]string // the shortest statement for each message of XX000
	accepted map[string]string // the shortest statement for each error that only PostgreSQL reports
}

// survive runs a survival campaign. If the campaign has a PostgreSQL, it also prints the statements that only WALLE
// accepts.
func (c *campaign) survive(ctx context.Context, program string, out io.Writer) (err error) {
	s := &survival{campaign: c, codes: map[string]int{}, internal: map[string]string{}, accepted: map[string]string{}}
	if s.node, err = startNodes(ctx, program, 1); err != nil {
		return err
	}
	defer s.node.Close()
	if err := s.prepare(ctx); err != nil {
		return err
	}
	if c.only >= 0 {
		fmt.Fprintln(out, s.distortedCase(int64(c.only)))
	}
	for {
		err := s.runBesideLeader(ctx)
		if err == nil || ctx.Err() != nil {
			return errors.Join(err, s.report(out))
		}
		s.faults++
		fmt.Fprintf(out, "%v\n%s\n\n", err, s.lastWords(ctx))
		if s.faults == mostFaults || s.next.Load() >= int64(s.count) {
			return s.report(out)
		}
		if err := s.restart(ctx); err != nil {
			return err
		}
	}
}

func (s *survival) restart(ctx context.Context) error {
	s.node.KillAll()
	return s.node.Act(ctx, 1, "start", "--memory", fmt.Sprint(survivorMiB, "MiB"))
}

// prepare sets the node's memory limit, and creates the streams that the statements read.
func (s *survival) prepare(ctx context.Context) error {
	if err := s.restart(ctx); err != nil {
		return err
	}
	if err := fillNode(ctx, s.node.DSN(1), s.seed); err != nil {
		return err
	}
	session, err := dial(ctx, s.node.DSN(1))
	if err != nil {
		return err
	}
	defer session.conn.Close(ctx)
	list := []string{"create stream leader"}
	for _, stream := range streams {
		list = append(list, "create stream "+stream.name, "claim stream "+stream.name)
		for id := range stream.n {
			list = append(list, fmt.Sprintf("insert into %s values ('%s')", stream.name, stream.payload(id+1)))
		}
	}
	for _, sql := range list {
		if _, err := session.rows(ctx, sql); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	s.panel.fixture, err = readFixture(ctx, session)
	return err
}

func (s *survival) distortedCase(n int64) string {
	g := &generator{rng: rand.New(rand.NewPCG(s.seed, ^uint64(n)))}
	if s.corpus == nil && g.chance(20) {
		return g.distorted(s.panel.statement(g.rng).String())
	}
	return g.distorted(s.statement(n).String())
}

// runBesideLeader runs the remaining cases, up to the first fault.
func (s *survival) runBesideLeader(ctx context.Context) error {
	leader, err := dial(ctx, s.node.DSN(1), "set statement_timeout = 0")
	if err != nil {
		return err
	}
	defer leader.conn.Close(ctx)
	claim := fmt.Sprintf("claim stream leader with (lease = '%dms', renew = 'client')", leaderLease.Milliseconds())
	if _, err := leader.rows(ctx, claim); err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	group, running := errgroup.WithContext(running)
	for range max(s.workers, 1) {
		group.Go(func() error { return s.work(running) })
	}
	done := make(chan error, 1)
	go func() { done <- group.Wait() }()
	for renewed := time.Now(); ; s.appends++ {
		select {
		case err := <-done:
			return err
		case <-time.After(100 * time.Millisecond):
		}
		sent := time.Now()
		_, err := leader.rows(ctx, "insert into leader values ('')") // the insert renews the lease
		if late := time.Since(renewed); err == nil && late > leaderLease {
			err = fmt.Errorf("its lease was not renewed for %v", late)
		}
		if err != nil {
			stop()
			return errors.Join(<-done, fmt.Errorf("the leader: %w", err))
		}
		renewed = sent
	}
}

// work runs cases in one session until none is left.
func (s *survival) work(ctx context.Context) error {
	session, err := dial(ctx, s.node.DSN(1), survivorTimeout)
	if err != nil {
		return err
	}
	defer session.conn.Close(ctx)
	var pg *postgres
	if s.dsn != "" {
		if pg, err = connect(ctx, s.dsn); err != nil {
			return err
		}
		defer pg.conn.Close(ctx)
		if err := copyFixture(ctx, session, pg); err != nil {
			return err
		}
	}
	for n := s.next.Add(1) - 1; n < int64(s.count); n = s.next.Add(1) - 1 {
		if s.only >= 0 && n != int64(s.only) {
			continue
		}
		sql := s.distortedCase(n)
		if err := s.try(ctx, session, pg, sql); err != nil {
			return fmt.Errorf("case %d: %w\n%s", n, err, sql)
		}
	}
	return nil
}

// try runs one statement, and records its answer. It returns an error if there is no answer. pg may be nil.
func (s *survival) try(ctx context.Context, session, pg *postgres, sql string) error {
	bounded, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	ours, err := session.askBound(bounded, sql)
	if err != nil {
		return fmt.Errorf("no answer: %w", err)
	}
	var theirs answer
	if pg != nil && ours.code == "" {
		if theirs, err = pg.askBound(ctx, sql); err != nil {
			return fmt.Errorf("PostgreSQL: %w", err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.codes[orValue(ours.code)]++
	if ours.code == "XX000" {
		keepShortest(s.internal, ours, sql)
	}
	// Count only errors of class 42 and 0A000. Other errors depend on which rows are evaluated.
	if strings.HasPrefix(theirs.code, "42") || theirs.code == "0A000" {
		keepShortest(s.accepted, theirs, sql)
	}
	return nil
}

// particulars are the parts of a message that differ between errors of one kind.
var particulars = regexp.MustCompile(`"[^"]*"|\w+\.\w+|\d+|(?:exist|unique): .*|\S+\(.*\)`)

func keepShortest(examples map[string]string, failure answer, sql string) {
	kind := failure.code + ": " + particulars.ReplaceAllString(failure.text, "…")
	if have := examples[kind]; have == "" || len(sql) < len(have) {
		examples[kind] = sql
	}
}

func (s *survival) report(out io.Writer) error {
	for _, kind := range slices.Sorted(maps.Keys(s.accepted)) {
		fmt.Fprintf(out, "only PostgreSQL fails with %s\n  %s\n", kind, s.accepted[kind])
	}
	for _, kind := range slices.Sorted(maps.Keys(s.internal)) {
		fmt.Fprintf(out, "%s\n  %s\n", kind, s.internal[kind])
	}
	peak := peakMiB(s.node.PID(1))
	fmt.Fprintf(out, "answers: %v\nthe leader has appended %d times, and the node has taken %d MiB\n", s.codes, s.appends, peak)
	switch {
	case s.faults > 0:
		return fmt.Errorf("%d faults", s.faults)
	case len(s.internal) > 0:
		return fmt.Errorf("%d kinds of internal errors", len(s.internal))
	case peak > survivorMiB:
		return fmt.Errorf("the node has exceeded its %d MiB", survivorMiB)
	}
	return nil
}

var highWaterMark = regexp.MustCompile(`VmHWM:\s*(\d+) kB`)

// peakMiB returns the peak memory of a process, or 0 on a system that does not report it.
func peakMiB(pid int) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	found := highWaterMark.FindSubmatch(status)
	if found == nil {
		return 0
	}
	kB, _ := strconv.Atoi(string(found[1])) // the match has only digits
	return kB >> 10
}

// lastWords tells whether the node has ended, and how.
func (s *survival) lastWords(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	code, log, err := s.node.Ended(ctx, 1)
	if err != nil {
		return "the node still runs"
	}
	return fmt.Sprintf("the node has ended with code %d:\n%s", code, log)
}
