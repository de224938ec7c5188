package bench

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"
)

// archiveScan reads a local stream and an archived one in turns. Each round uses the next node.
func archiveScan(ctx context.Context, a *archiveSite) (_ work, err error) {
	var streams [2]string
	for i, archived := range []bool{false, true} {
		if streams[i], err = a.history(ctx, archived); err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context, r *recorder) error {
		a.demo.toStore.TakeTraffic()
		var took [2]time.Duration
		var used [2]float64
		for round := range int(a.p.rounds) {
			for i, stream := range streams {
				before, began := usageOf(a.demo).nodes, r.now()
				if err := a.scanOnce(ctx, round, stream, r); err != nil {
					return err
				}
				took[i] += r.now() - began
				used[i] += usageOf(a.demo).nodes - before
			}
		}
		mb := float64(a.p.rounds) * float64(a.p.volume) / 1e6
		r.note("archived %.0f MB/s, local %.0f MB/s: %.0f %%", mb/took[1].Seconds(), mb/took[0].Seconds(), 100*float64(took[0])/float64(took[1]))
		r.note("the nodes computed for %.1f s and %.1f s", used[1], used[0])
		r.note("the store sent %d MB for %.0f MB", a.demo.toStore.TakeTraffic().BytesRead/1e6, mb)
		return nil
	}, nil
}

func (a *archiveSite) scanOnce(ctx context.Context, node int, stream string, r *recorder) error {
	conn, err := a.connect(ctx, node)
	if err != nil {
		return err
	}
	raw, query, err := a.prepareScan(ctx, conn, stream)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	return readAll(raw, query, r)
}

// archivePoint reads random archived entries on all nodes, and counts the requests that reach the store for each.
func archivePoint(ctx context.Context, a *archiveSite) (work, error) {
	stream, err := a.history(ctx, true)
	if err != nil {
		return nil, err
	}
	conns := make([]*pgx.Conn, len(a.nodes))
	for i := range conns {
		if conns[i], err = a.connect(ctx, i); err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context, r *recorder) error {
		const reads = 300
		var gets, getsMost, bytesMost, lists int64
		a.demo.toStore.TakeTraffic()
		for i := range reads {
			id, began := 1+rand.Int64N(a.entriesIn(int64(a.p.volume))), r.now()
			if err := a.check(ctx, conns[i%len(conns)], stream, id, id); err != nil {
				return err
			}
			r.record(r.now(), op{start: began, entries: 1, bytes: int(a.p.size.most)})
			t := a.demo.toStore.TakeTraffic()
			gets, lists = gets+t.Gets, lists+t.Lists
			getsMost, bytesMost = max(getsMost, t.Gets), max(bytesMost, t.BytesRead)
		}
		r.note("an entry took at most %d GETs and %d KiB, and %.2f GETs on average", getsMost, bytesMost>>10, float64(gets)/reads)
		r.note("the %d reads also took %d listings", reads, lists)
		return nil
	}, nil
}
