//go:build linux

package postgres_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/failover/wal"
	"github.com/walle-log/walle/tools/longtest"
)

var errCut = errors.New("the upload is cut off")

// memorySpool yields its first pieces, and fails if there are more.
type memorySpool struct {
	pieces [][]byte
	yields int // with zero, it has no room
}

func (s *memorySpool) ID() string      { return fmt.Sprintf("%p", s) }
func (s *memorySpool) Add(data []byte) { s.pieces = append(s.pieces, data) }
func (s *memorySpool) Seal() bool      { return s.yields > 0 }
func (s *memorySpool) Discard()        { s.pieces = nil }

func (s *memorySpool) Pieces() iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for _, data := range s.pieces[:s.yields] {
			if !yield(data, nil) {
				return
			}
		}
		if s.yields < len(s.pieces) {
			yield(nil, errCut)
		}
	}
}

// uploads is a ledger without a server. Each backup has four entries.
type uploads struct {
	database
	client *client.Client
	ledger *ledger.Ledger
	writer *ledger.Writer
	reads  int // of the database
}

// newUploads takes the first backup.
func newUploads(t *testing.T) *uploads {
	u := &uploads{database: newDatabase(t)}
	var err error
	u.client, err = client.New(u.url())
	u.must(err)
	t.Cleanup(func() { u.client.Close() })
	u.ledger = ledger.New(u.client, u.stream, client.Position{})
	u.must(u.ledger.Prepare(u.ctx))
	u.writer, err = u.ledger.Campaign(u.ctx, "a", time.Minute)
	u.must(err)
	u.must(u.writer.Begin(decide.State{Database: decide.Database{SegmentSize: 1 << 20}, History: wal.History{{Timeline: 1}}}, nil))
	u.leaves(u.backUp(&memorySpool{}), nil, 4, 1)
	return u
}

func (u *uploads) take(out io.Writer) error {
	u.reads++
	_, err := out.Write(bytes.Repeat([]byte{byte(u.reads)}, 2<<20))
	return err
}

func (u *uploads) backUp(s *memorySpool) error {
	return u.writer.Backup(u.ctx, ledger.Attempt{Allowance: 1 << 20, Spool: s, Take: u.take})
}

func (u *uploads) resume(s *memorySpool, yields int) error {
	s.yields = yields
	resumeErr := u.ledger.Resume(u.ctx, time.Minute, math.MaxInt64, s)
	_, err := u.writer.ListResumed(u.ctx)
	return errors.Join(resumeErr, err)
}

// A restore to a time must not leave out entries that are dated in the future, and must name a time that works.
func TestFutureDates_Slow(t *testing.T) {
	longtest.Slow(t)
	u := newUploads(t)
	const lastDate = "SELECT (extract(epoch FROM max(appended_at)) * 1e6)::bigint FROM $s"
	micros, err := strconv.ParseInt(u.admin(lastDate), 10, 64)
	u.must(err)
	last := time.UnixMicro(micros)
	between := last.Add(time.Microsecond)
	u.must(u.writer.Pin("a"))

	_, _, err = u.ledger.Until(u.ctx, between, time.Now())
	u.must(err)
	hourAgo := time.Now().Add(-time.Hour)
	_, _, err = u.ledger.Until(u.ctx, between, hourAgo)
	if want := "after " + last.UTC().Format(time.RFC3339Nano) + " are dated in the future"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %q", err, want)
	}
	for _, until := range []time.Time{last, {}} {
		_, _, err = u.ledger.Until(u.ctx, until, hourAgo)
		u.must(err)
	}
}

// leaves checks the outcome of a step, and that every listed backup is intact.
func (u *uploads) leaves(err, want error, entries, backups int) {
	u.Helper()
	stored, listed := u.admin("SELECT count(*) FROM $s_backups"), u.writer.State().Backups
	if !errors.Is(err, want) || stored != fmt.Sprint(entries) || len(listed) != backups {
		u.Fatalf("got %v, %s entries and %d backups, want %v, %d and %d", err, stored, len(listed), want, entries, backups)
	}
	for _, b := range listed {
		u.must(u.ledger.Download(u.ctx, b, io.Discard))
	}
}

// However often an upload is interrupted, it must take the space of one backup, and read the database once.
func TestUploadResumes_Slow(t *testing.T) {
	longtest.Slow(t)
	u, s := newUploads(t), &memorySpool{yields: 1}
	u.leaves(u.backUp(s), errCut, 5, 1)
	u.leaves(u.ledger.Resume(u.ctx, time.Minute, 1, s), ledger.ErrNoRoom, 5, 1)
	u.leaves(u.resume(s, 3), errCut, 7, 1)
	u.leaves(u.resume(s, 4), nil, 8, 2)
	u.must(expect(u.reads == 2 && s.pieces == nil, "the database was read again, or the spool stays"))
	u.leaves(u.writer.Backup(u.ctx, ledger.Attempt{Allowance: 60, Spool: s, Take: u.take}), ledger.ErrNoRoom, 8, 2)

	s = &memorySpool{yields: 1}
	u.leaves(u.backUp(s), errCut, 9, 2)
	resuming, err := u.client.Campaign(u.ctx, u.stream+"_backups", client.Options{Lease: time.Minute, Service: u.stream + "_backups"})
	u.must(err)
	u.leaves(u.writer.Expire(u.ctx, ledger.Retention{}), nil, 9, 2) // it does not wait
	u.must(resuming.Resign(u.ctx))
	u.leaves(u.writer.Expire(u.ctx, ledger.Retention{}), nil, 5, 1)
	u.leaves(u.resume(s, 4), nil, 8, 2)
}

// A spool must not continue another's upload, and a mixture must not be listed. Without a spool, only an operator may
// add to the remains of a whole backup.
func TestUploadsDoNotMix_Slow(t *testing.T) {
	longtest.Slow(t)
	u, a, b := newUploads(t), &memorySpool{yields: 1}, &memorySpool{yields: 1}
	u.leaves(u.backUp(a), errCut, 5, 1)
	u.leaves(u.backUp(b), errCut, 6, 1)
	b.pieces[3] = a.pieces[3]
	u.leaves(u.resume(a, 4), nil, 6, 1)
	u.must(expect(u.resume(b, 4) != nil && !u.writer.State().Upload.Pending(), "a mixture is accepted"))
	u.leaves(u.backUp(&memorySpool{}), ledger.ErrNoSpool, 9, 1)
	u.leaves(u.writer.Backup(u.ctx, ledger.Attempt{Allowance: 1 << 20, Requested: true, Spool: &memorySpool{}, Take: u.take}), nil, 13, 2)
}

// A supervisor that was stopped during an upload must complete it, and the result must restore.
func TestUploadOutlastsPrimary_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a := d.primary()
	noise := make([]byte, 16<<20)
	_, _ = rand.Read(noise)
	d.must(rig.WriteFile(a.data+"/noise", noise))
	next := d.admin("SELECT max(entry_id) + 1 FROM $s_backups")
	go func() { _, _ = d.walle("backup") }()
	d.admin("SELECT entry_id FROM tail('$s_backups', " + next + ") LIMIT 1")
	a.stop()
	a.start("--keep=0").listed(roster.Primary).sql("INSERT INTO t VALUES (2)")
	a.await(func(context.Context) error {
		_, err := os.Stat(a.data + ".walle/backup")
		return expect(err != nil && d.admin("SELECT min(entry_id) FROM $s_backups") == next, "the upload is not listed")
	})
	d.restores("1,2")
}
