package archiver_test

import (
	"context"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/tools/longtest"
)

// allow gives the rest of a test more time than it usually has.
func (f *fixture) allow(d time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	f.T.Cleanup(cancel)
	f.Ctx = ctx
}

// A backlog must reach a store that is slow but works. Here the objects of one upload take longer than five minutes
// together, as they do when many streams share a thin link.
func TestSlowStore_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 1, func(t *testing.T, f *fixture) {
		f.allow(12 * time.Minute)
		f.append(60)
		f.store.BeforePut(func(name string, _ []byte) {
			if strings.Contains(name, "/entries/") {
				<-time.After(160 * time.Second)
			}
		})
		f.keepLocal(time.Millisecond)
		f.awaitLocal(61)
		f.wantFrom(1)
	})
}

// Entries must be archived although the other member needs more than a minute to read an object back.
func TestSlowVerifier_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 2, func(t *testing.T, f *fixture) {
		f.allow(5 * time.Minute)
		f.append(5)
		f.store.Slow.Store(int64(70 * time.Second))
		f.keepLocal(time.Millisecond)
		f.awaitLocal(6)
		f.store.Slow.Store(0)
		f.wantFrom(1)
	})
}

// A node that is connected, but does nothing for a reading, must not keep the upload waiting.
func TestHungVerifier_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 2, func(t *testing.T, f *fixture) {
		for _, n := range f.Nodes {
			n.Calls.HandleBytes("archive/verify", func(ctx context.Context, _ []byte) ([]byte, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			})
		}
		f.append(5)
		f.keepLocal(time.Millisecond)
		f.Await("a finding", func() bool { return f.finds(archive.Behind) })
		if !f.localIs(f.desc(), 1) {
			t.Error("entries were evicted without a reading")
		}
	})
}

// Trimmed entries must leave their object, although reading it, writing the rest and reading that back take longer than five
// minutes together.
func TestSlowSweep_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 1, func(t *testing.T, f *fixture) {
		f.allow(12 * time.Minute)
		f.evict(10)
		f.store.Slow.Store(int64(110 * time.Second))
		f.sweep(6)
		f.wantObjects("6-10")
		f.store.Slow.Store(0)
		f.wantFrom(6)
	})
}

// A member must get the index of evicted keys, although its copy takes longer than five minutes.
func TestSlowCopyOfKeys_Slow(t *testing.T) {
	longtest.Slow(t)
	dirs := []string{t.TempDir(), t.TempDir()}
	run(t, 2, func(t *testing.T, f *fixture) {
		f.allow(8 * time.Minute)
		f.Kill(1)
		f.Nodes[1].Tune = func(c *engine.Config) { c.QuestionTimeout = 3 * time.Minute }
		f.Start(1)
		const text, bigint = 25, 20
		columns := []state.Column{{Name: "k", Type: text, NotNull: true}, {Name: state.VersionColumn, Type: bigint, NotNull: true}}
		d, _, err := f.Catalogs[0].Statements.CreateStream(f.Ctx, state.CreateRequest{
			Name: "events", Shared: true, Schema: &state.Schema{Columns: columns, Key: 1, Version: 2},
			Members: []string{"n1", "n2"}, Options: state.Options{Local: state.Retention{Age: time.Millisecond}},
		})
		f.must(err)
		open := func(i int) *keys.Index {
			n := f.Nodes[i]
			return keys.Open(keys.Config{Self: n.Peer.ID, Engine: n.Engine, Storage: n.Store, Dir: segment.Disk(dirs[i])}, f.Catalogs[i])
		}
		index := open(0)
		defer index.Close()
		b := row.NewBuilder(nil)
		b.Add([]byte("key"))
		f.Append(0, d, string(b.Bytes()))
		f.Await("the eviction", func() bool { return f.localIs(d, 2) && index.Progress(d.ID, segment.Key).Indexed == 1 })

		// The file is padded to two whole pieces, and each of the three calls for it takes 110 seconds.
		var served rpc.Mux
		index.Register(&served)
		index.Register(f.Nodes[0].Calls)
		f.Nodes[0].Calls.HandleBytes("keys/file", func(ctx context.Context, request []byte) ([]byte, error) {
			const pieceBytes = 256 << 10
			backoff.Sleep(ctx, 110*time.Second)
			piece, err := served.Serve(ctx, "keys/file", request)
			if binary.BigEndian.Uint64(request) < 2*pieceBytes {
				piece = append(piece, make([]byte, pieceBytes-len(piece))...)
			}
			return piece, err
		})
		f.store.Away.Store(true)
		copied := open(1)
		defer copied.Close()
		f.Await("a copy of the index", func() bool { return copied.Progress(d.ID, segment.Key).Indexed == 1 })
	})
}
