package bench

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
)

// archiveGrow appends --volume to an archived stream, and reads it back. It notes the nodes' memory along the way.
func archiveGrow(ctx context.Context, a *archiveSite) (work, error) {
	stream, err := a.claimed(ctx, a.conn)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, r *recorder) error {
		var waited time.Duration
		err := a.byTenth(r, "appended", func(_, last int64) error {
			more, err := a.grow(ctx, stream, last)
			waited += more
			return err
		})
		if err != nil {
			return err
		}
		if a.demo.disk > 0 {
			r.note("that is %.1f times a disk, and waited %v for room", float64(a.p.volume)/float64(a.demo.disk), waited)
		}
		return a.byTenth(r, "read and compared", func(first, last int64) error { return a.check(ctx, a.conn, stream, first, last) })
	}, a.limit(ctx, stream, localBytes)
}

// byTenth calls do for each tenth of the entries in --volume.
func (a *archiveSite) byTenth(r *recorder, what string, do func(first, last int64) error) error {
	var resident []int64
	all, began := a.entriesIn(int64(a.p.volume)), r.now()
	for i := range int64(10) {
		before, last := all*i/10, all*(i+1)/10
		if err := do(before+1, last); err != nil {
			return err
		}
		r.record(r.now(), op{start: unmeasured, entries: int(last - before), bytes: int(last-before) * int(a.p.size.most)})
		resident = append(resident, slices.Max(usageOf(a.demo).memory))
	}
	r.note("%s %v at %.0f MB/s, the largest node after each tenth:%s",
		what, &a.p.volume, float64(a.p.volume)/1e6/(r.now()-began).Seconds(), mebibytes(resident))
	return nil
}

// archiveCost appends --volume alternately to a plain and to an archived stream, and compares the nodes' processor time.
func archiveCost(_ context.Context, a *archiveSite) (work, error) {
	return func(ctx context.Context, r *recorder) error {
		var each [2]float64
		for range a.p.rounds {
			for i, archived := range []bool{false, true} {
				micros, err := a.costOfAppends(ctx, archived, r)
				if err != nil {
					return err
				}
				each[i] += micros / float64(a.p.rounds)
			}
		}
		r.note("an append took %.1f µs of the nodes with the archive and %.1f µs without, which lowers their rate by %.0f %%",
			each[1], each[0], 100*(1-each[0]/each[1]))
		return nil
	}, nil
}

// costOfAppends returns the nodes' processor time per append to a new stream, in microseconds. For an archived stream,
// the time includes the upload and the eviction.
func (a *archiveSite) costOfAppends(ctx context.Context, archived bool, r *recorder) (float64, error) {
	w, stream, err := a.newWriter(ctx)
	if err != nil {
		return 0, err
	}
	if archived {
		if err := a.limit(ctx, stream, localBytes); err != nil {
			return 0, err
		}
	}
	own, before := newRecorder(a.entriesIn(int64(a.p.volume))), usageOf(a.demo).nodes
	if err := w.work(ctx, own); err != nil {
		return 0, err
	}
	if archived {
		if err := a.evict(ctx, stream); err != nil {
			return 0, err
		}
	}
	terminate(w.conn)
	// Drop inside the measurement, so that both kinds of stream pay for freeing their space.
	if err := a.drop(ctx, a.conn, stream); err != nil {
		return 0, err
	}
	backoff.Sleep(ctx, time.Second)
	done := own.result()
	r.record(r.now(), op{start: unmeasured, entries: int(done.Entries), bytes: int(done.Bytes)})
	return (usageOf(a.demo).nodes - before) * 1e6 / float64(done.Entries), nil
}

// newWriter returns a pipe like the one of the load named window, and the pipe's stream.
func (a *archiveSite) newWriter(ctx context.Context) (w *pipe, stream string, err error) {
	conn, err := a.connect(ctx, 0)
	if err != nil {
		return nil, "", err
	}
	if stream, err = a.claimed(ctx, conn); err != nil {
		return nil, "", err
	}
	w, err = a.pipeOf(ctx, conn, "INSERT INTO "+stream+" (data) VALUES ($1)", insert(a.data, 1), batchOf(int(a.p.size.most)))
	if err == nil {
		w.inFlight, w.strict = a.p.inFlight, true
	}
	return w, stream, err
}

// archiveReplace measures how long it takes to replace a node, before and after a stream gets --volume of archived
// entries. The local part of the stream is the same size both times.
func archiveReplace(ctx context.Context, a *archiveSite) (work, error) {
	stream, err := a.claimed(ctx, a.conn)
	return func(ctx context.Context, r *recorder) error {
		local := a.entriesIn(min(4*localBytes, int64(a.p.volume)))
		without, err := a.replaceAt(ctx, stream, local, r)
		if err != nil {
			return err
		}
		archived := a.entriesIn(int64(a.p.volume))
		if err := a.growArchived(ctx, stream, archived); err != nil {
			return err
		}
		if err := a.limit(ctx, stream, 1<<40); err != nil {
			return err
		}
		with, err := a.replaceAt(ctx, stream, archived+local, r)
		r.note("with %d local entries it took %v with %v archived, and %v with none", local, with, &a.p.volume, without)
		return err
	}, err
}

// replaceAt appends up to entry last, and replaces a node --rounds times. It returns the times from the start of the new
// node until its copies are complete.
func (a *archiveSite) replaceAt(ctx context.Context, stream string, last int64, r *recorder) (times []time.Duration, err error) {
	complete := fmt.Sprintf(`SELECT count(*) = %d AND NOT EXISTS (SELECT 1 FROM walle.changes) FROM walle.replicas
		WHERE stream = '%s' AND state = 'member' AND missing = 0 AND flush = %d`, demoNodes, stream, last)
	if _, err := a.grow(ctx, stream, last); err != nil {
		return nil, err
	}
	if err := a.until(ctx, complete); err != nil {
		return nil, err
	}
	for range a.p.rounds {
		n := a.demo.Nodes[demoNodes-1]
		if err := a.demo.wipe(ctx, a.conn, n); err != nil {
			return nil, err
		}
		began := r.now()
		if err := n.Start(); err != nil {
			return nil, err
		}
		if err := a.until(ctx, complete); err != nil {
			return nil, err
		}
		r.record(r.now(), op{start: began, entries: 1})
		times = append(times, (r.now() - began).Round(100*time.Millisecond))
	}
	return times, nil
}

// archiveQuiet gives each of many streams a few entries in each period of local_retention, and counts their objects.
func archiveQuiet(ctx context.Context, a *archiveSite) (_ work, err error) {
	const period, appendsEach = 20 * time.Second, 5
	streams := make([]string, cmp.Or(a.p.streams, 1000))
	for i := range streams {
		if streams[i], err = a.newStreamAs(ctx, a.conn, fmt.Sprintf("WITH (local_retention = '%v')", period)); err != nil {
			return nil, err
		}
		if err := claimStream(ctx, a.conn, streams[i]); err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context, r *recorder) error {
		a.demo.toStore.TakeTraffic()
		start, pace := r.now(), period/time.Duration(appendsEach*len(streams))
		for i := 0; r.now()-start < time.Duration(a.p.rounds)*period; i++ {
			backoff.Sleep(ctx, start+time.Duration(i)*pace-r.now())
			began, data := r.now(), a.data.next()
			if _, err := a.conn.Exec(ctx, "INSERT INTO "+streams[i%len(streams)]+" (data) VALUES ($1)", pgx.QueryExecModeExec, data); err != nil {
				return err
			}
			r.record(r.now(), op{start: began, entries: 1, bytes: len(data)})
		}
		for _, stream := range streams {
			archived := "SELECT coalesce(last_archived_entry_id, 0) = tail_entry_id FROM walle.streams WHERE name = '" + stream + "'"
			if err := a.until(ctx, archived); err != nil {
				return err
			}
		}
		objects := a.demo.toStore.TakeTraffic().Puts
		r.note("the entries of %d streams and %d periods of %v took %d uploads: %.2f for each stream and period",
			len(streams), a.p.rounds, period, objects, float64(objects)/float64(a.p.rounds)/float64(len(streams)))
		return nil
	}, nil
}
