package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/klauspost/compress/zstd"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/replication"
)

// run is one run of walle backup. It reads the consumers' positions and the catalog, copies each stream's new entries
// into files, and finally writes a record that describes the cluster.
//
// The record comes last, so an interrupted run leaves the previous backup intact, and the next run reuses the files
// that were already written.
type run struct {
	place   place.Place
	cluster *cluster
	bar     *terminal.Bar
	pace    pace
	program string
	prune   bool
	keep    time.Duration // how much history a prune keeps

	acceptRollback string // the time of a record that the cluster need not continue
	directory      string // the destination's path, which is reported to the cluster; may be ""

	history *history
	folders *folders
	names   map[replication.StreamID]string   // the streams' names, as last seen
	bases   map[streamKey]replication.EntryID // each stream's last trimmed entry, just before the catalog was read
	cutoff  cutoff
	options clusterOptions
	zip     *zstd.Encoder
	failed  []error // one for each stream that could not be read or written

	unsound error // an old file could not be fetched, or is damaged beyond repair

	summary summary
}

// summary counts what a run has done.
type summary struct {
	streams        int
	entries        uint64
	bytes          int64
	records, files int // how many were removed
}

// backup adds a record to the destination, and prunes if asked to. If only some streams failed, the error is a
// *streamsError.
func (r *run) backup(ctx context.Context) (err error) {
	if r.zip, err = newCompressor(); err != nil {
		return err
	}
	if err = client.ReadsAll(ctx, r.cluster.Conn); err != nil {
		return err
	}
	err = r.pass(ctx)
	if err == nil && r.summary.records+r.summary.files > 0 && slices.ContainsFunc(r.failed, isDiskFull) {
		r.bar.Line("the disk was full, and pruning has freed space: the backup continues")
		err = r.pass(ctx)
	}
	if err == nil && r.failed != nil {
		err = &streamsError{"the backup lacks new entries of", r.failed,
			"All other streams are backed up. Remove the cause, and run the command again."}
	}
	return cmp.Or(err, r.unsound)
}

func isDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

func (r *run) pass(ctx context.Context) (err error) {
	r.failed = nil
	if r.history, err = openHistory(ctx, r.place); err != nil {
		return err
	}
	previous, err := r.history.newest(ctx, r.warn)
	if err != nil {
		return err
	}
	if r.folders, err = listFolders(ctx, r.place); err != nil {
		return err
	}
	known := previous.byKey()
	if r.options, err = r.cluster.options(ctx); err != nil {
		return err
	}
	counters, err := r.cluster.counters(ctx)
	if err != nil {
		return err
	}
	positions, err := r.cluster.progress(ctx) // read the consumers' positions before taking the record's time
	if err != nil {
		return err
	}
	if err := r.cluster.addQueues(ctx, positions.consumers); err != nil {
		return err
	}
	// Survey after reading the positions, so that the cutoff includes what the consumers have produced.
	if err := r.survey(ctx, known); err != nil {
		return err
	}
	dump, err := r.readCatalog(ctx)
	if err != nil {
		return err
	}
	r.cutoff.began = dump.Began
	if previous != nil {
		if err := r.checkContinues(ctx, previous, dump); err != nil {
			return err
		}
		r.unsound = r.reread(ctx, previous.Began, dump.Began)
	}
	now := &record{Program: r.program, ClusterDump: dump.ClusterDump}
	if previous != nil && previous.Began.Before(now.Began) {
		now.NameChanges = slices.DeleteFunc(now.NameChanges, func(c state.NameChange) bool {
			return c.At.Before(previous.Began.Add(-clockSkew))
		})
	}
	if now.Streams, err = r.copyStreams(ctx, dump.Streams, known); err != nil {
		return err
	}
	if err := r.addCounters(ctx, now.Streams, counters); err != nil {
		return err
	}
	if err := r.addConsumers(ctx, now.Streams, positions, known); err != nil {
		return err
	}
	r.summary.streams = len(now.Streams)
	return r.commit(ctx, previous, now)
}

// clockSkew is the largest assumed difference between the clocks of two nodes.
const clockSkew = 10 * time.Minute

// readCatalog returns the catalog as it is now, and notes the names of the streams.
func (r *run) readCatalog(ctx context.Context) (*state.Dump, error) {
	dump, err := r.cluster.dump(ctx)
	if err != nil {
		return nil, err
	}
	r.names = make(map[replication.StreamID]string, len(dump.Streams))
	for _, s := range dump.Streams {
		r.names[s.ID] = s.Name
	}
	return dump, nil
}

// copyStreams writes the new entries of all streams. Each stream is recorded with the name and options that it has in
// list, even if they change during the copy.
func (r *run) copyStreams(ctx context.Context, list []state.StreamDump,
	known map[streamKey]*stream) ([]stream, error) {
	var streams []stream
	var withReferences []string
	for _, d := range list {
		c := &copier{run: r, stream: stream{StreamDump: d}}
		c.folder, c.states = r.folders.of(c.key()), newStateLog(&c.stream)
		previous := known[c.key()]
		err := r.cluster.Do(ctx, func() error { return c.copyAll(ctx) })
		if err == nil {
			err = c.followTrim(ctx, previous)
		} else if (hasCode(err, ioError) || hasCode(err, dataCorrupted)) && c.copyLocal(ctx, previous) {
			err = nil
		}
		switch {
		case err == nil:
			c.tellLoss(ctx, previous)
		case r.cluster.gone(ctx):
			return nil, fmt.Errorf("stream %q: %w", d.Name, err)
		case errors.Is(err, errDropped):
			r.warn(fmt.Sprintf("stream %q was dropped during the backup, which keeps what it had read of it", d.Name))
			c.markIncomplete(ctx, previous)
			if c.Unread {
				continue
			}
		default:
			r.failed = append(r.failed, fmt.Errorf("stream %q: %w", d.Name, err))
			c.markIncomplete(ctx, previous)
		}
		streams = append(streams, c.stream)
		if c.states.isElsewhere() {
			withReferences = append(withReferences, d.Name)
		}
	}
	if withReferences != nil {
		r.warn(referencesNote(withReferences))
	}
	return streams, nil
}

// survey notes where the streams begin and end, and starts the progress bar with an estimate of the new entries.
func (r *run) survey(ctx context.Context, known map[streamKey]*stream) error {
	rows, _ := r.cluster.Query(ctx, "SELECT stream_id, created_at, first_entry_id, tail_entry_id FROM walle.streams")
	var s stream
	var first, tail *replication.EntryID
	var total uint64
	r.bases = make(map[streamKey]replication.EntryID)
	r.cutoff = cutoff{tails: make(map[streamKey]replication.EntryID)}
	_, err := pgx.ForEachRow(rows, []any{&s.ID, &s.Created, &first, &tail}, func() error {
		if first == nil || tail == nil { // the stream is not available
			r.cutoff.tails[s.key()] = streamEnd
			return nil
		}
		done := *first - 1
		r.bases[s.key()], r.cutoff.tails[s.key()] = done, *tail
		if previous := known[s.key()]; previous != nil {
			done = max(done, previous.Last.ID)
		}
		total += uint64(*tail - min(*tail, done))
		return nil
	})
	r.bar.Start(0, total)
	return err
}

// commit writes the record, prunes, and ends the repairs. If the backup can be restored, it then tells the cluster.
func (r *run) commit(ctx context.Context, previous, now *record) error {
	newGrace, err := r.applyGrace(ctx, previous, now)
	if err != nil {
		return err
	}
	write := func() error {
		if err := newGrace.save(ctx, r.place); err != nil {
			return err
		}
		return r.history.add(ctx, now)
	}
	err = write()
	if r.prune && isDiskFull(err) && len(r.history.records) > 0 {
		if err = r.makeRoom(ctx, now); err == nil {
			err = write()
		}
	}
	if err == nil {
		err = r.history.checkAlone(ctx)
	}
	if err != nil {
		return err
	}
	if r.prune { // prune first, since that may remove the last record that needs a damaged file
		err = r.pruneFor(ctx, now)
	}
	if r.failed == nil && r.unsound == nil {
		r.unsound = r.removeDamaged(ctx)
	}
	if r.failed == nil && r.unsound == nil {
		r.report(ctx, now.Began)
	}
	if err != nil {
		return fmt.Errorf("the backup is written, but pruning has failed: %w", err)
	}
	return saveClusterOptions(ctx, r.place, r.options)
}

func (r *run) warn(text string) { r.bar.Line("WARNING: " + text) }
