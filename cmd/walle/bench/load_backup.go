package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/writeback"
)

// backupCost compares the latency of appends during a backup with their latency while a plain file is written at the
// same rate. The comparison cancels out the effect that any writer has on a disk that it shares with the nodes.
type backupCost struct{}

// backupTurn is the default length of a turn: one measurement, beside either a backup or the plain writer. It is long
// enough for a backup to write a few files.
const backupTurn = 6 * time.Second

func (backupCost) prepare(ctx context.Context, s *site, p params) (work, error) {
	if s.stream != "" {
		return nil, errOwnStreams
	}
	if _, err := s.backlog(ctx, p, func() {}); err != nil {
		return nil, err
	}
	writers, err := s.partitionWriters(ctx, p)
	return (&backupTurns{site: s, p: p, writers: writers}).run, err
}

// backupTurns is a run of backupCost.
type backupTurns struct {
	site    *site
	p       params
	writers []*pipe
}

func (t *backupTurns) run(ctx context.Context, r *recorder) error {
	if t.p.rate == 0 {
		peak, err := t.append(ctx, r, int64(t.p.entries), func(context.Context, *recorder) error { return nil })
		if err != nil {
			return err
		}
		t.p.rate = peak.rate() / 2
	}
	var rounds []backupRound
	for range t.p.rounds {
		round, err := t.round(ctx, r)
		if err != nil {
			return err
		}
		rounds = append(rounds, round)
	}
	slices.SortFunc(rounds, func(a, b backupRound) int { return cmp.Compare(a.ratio(), b.ratio()) })
	m := rounds[len(rounds)/2]
	r.note("at %s appends/s, the median was %.1f ms beside a backup of %.0f MB/s, and %.1f ms beside a plain writer: "+
		"%.2f times as long (rounds: %.2f to %.2f)",
		count(t.p.rate), m.backup, m.byteRate/1e6, m.plain, m.ratio(), rounds[0].ratio(), rounds[len(rounds)-1].ratio())
	return nil
}

type backupRound struct {
	backup, plain float64 // the median latency of appends during the backup and during the plain writes, in ms
	byteRate      float64
}

func (r backupRound) ratio() float64 { return r.backup / r.plain }

func (t *backupTurns) round(ctx context.Context, r *recorder) (round backupRound, err error) {
	appends := max(1, int64(t.p.rate*cmp.Or(t.p.duration, backupTurn).Seconds()))
	backup, err := t.append(ctx, r, appends, func(ctx context.Context, _ *recorder) (err error) {
		_, round.byteRate, err = t.site.repeatBackups(ctx)
		return err
	})
	if err != nil {
		return round, err
	}
	plain, err := t.append(ctx, r, appends, func(ctx context.Context, _ *recorder) error {
		return writeSteadily(ctx, t.site.demo.Dir, round.byteRate)
	})
	if err != nil {
		return round, err
	}
	round.backup, round.plain = backup.Latency.P50, plain.Latency.P50
	return round, nil
}

// append measures the given number of appends while the work in the parameter other is running, and counts them in r.
func (t *backupTurns) append(ctx context.Context, r *recorder, appends int64, other work) (measured, error) {
	own := newRecorder(appends)
	for _, w := range t.writers {
		w.pace.rate, w.pace.begun, w.ended = t.p.rate/float64(len(t.writers)), 0, own.record
	}
	err := alongside(together(t.writers), other)(ctx, own)
	own.end(own.now())
	done := own.result()
	r.record(r.now(), op{start: unmeasured, entries: int(done.Entries), bytes: int(done.Bytes)})
	if err == nil && done.Entries < appends {
		err = fmt.Errorf("only %d of %d appends have succeeded", done.Entries, appends)
	}
	return done, err
}

// writeSteadily writes byteRate bytes per second to a temporary file in dir, until ctx ends.
func writeSteadily(ctx context.Context, dir string, byteRate float64) error {
	file, err := os.CreateTemp(dir, "plain")
	if err != nil {
		return err
	}
	w, piece := writeback.Writer{File: file, Uncached: true}, make([]byte, 1<<20)
	rand.Read(piece)
	for began, written := time.Now(), 0; err == nil && ctx.Err() == nil; {
		if float64(written) >= byteRate*time.Since(began).Seconds() {
			backoff.Sleep(ctx, 10*time.Millisecond)
			continue
		}
		_, err = w.Write(piece)
		written += len(piece)
	}
	return errors.Join(err, file.Close(), os.Remove(file.Name()))
}
