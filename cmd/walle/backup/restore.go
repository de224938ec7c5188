package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// restore is one run of walle restore. It carries out a plan: first the roles and the cluster's options, and then for
// each stream its entries, its consumers and its retention.
//
// Each step is atomic, and is skipped if an earlier run has completed it. So an interrupted restore needs no state of
// its own, and the user simply runs the same command again. The exception is the retention, which a later run only
// prints: see retain.
type restore struct {
	cluster     *cluster
	bar         *terminal.Bar
	pace        pace
	from, cut   bool // --from and --until were given
	noRetention bool
	noRoles     bool // restore no roles, owners or grants
	withRoles   bool // --roles
	whole       bool // --stream was not given
	tiers       tiers

	roles roles // the cluster's roles, after those of the backup are restored

	taken map[string]streamKey // the streams that existed in the cluster before this run
	// How many streams this run has created, and how many it found already restored.
	restored, there int
	withReferences  []string // the created streams that refer to checkpoints outside the backup
}

// run carries out a plan. If only some streams failed, the error is a *streamsError.
func (r *restore) run(ctx context.Context, p *plan) error {
	if err := r.tiers.ask(ctx, r.cluster); err != nil {
		return err
	}
	nodes, err := r.nodesIn(ctx)
	if err != nil {
		return err
	}
	if r.taken, err = r.takenNames(ctx); err != nil {
		return err
	}
	if err := r.restoreCluster(ctx, p); err != nil {
		return err
	}
	var total uint64
	var missing []*job
	for _, j := range p.jobs {
		j.forOldEntries = j.forOldEntries || r.cut
		if j.erasure != nil {
			j.err = r.findErasureStep(ctx, j)
		}
		if _, exists := r.taken[j.as]; j.err == nil && !exists {
			total += uint64(j.Last.ID - j.Base.ID)
			missing = append(missing, j)
		}
	}
	defer expectFiles(ctx, missing)()
	r.bar.Start(0, total)
	var failed []error
	replicas := make(map[string]int)
	for _, j := range p.jobs {
		err = j.err
		if err == nil {
			err = r.restoreOrCompare(ctx, j, nodes)
		}
		key, exists := r.taken[j.as]
		if err == nil && key != j.key() && !j.awaitsSwap() { // the original stream keeps the consumers that it has
			if err = r.restoreConsumers(ctx, j); err == nil {
				err = r.retain(ctx, j, exists && !j.justSwapped())
			}
		}
		if err == nil && (!exists || j.erasure != nil) {
			err = cmp.Or(r.nameIndexes(ctx, j), r.nameKeyAndCounter(ctx, j))
		}
		if err == nil {
			replicas[j.as] = j.Replicas
			continue
		}
		err = fmt.Errorf("stream %q: %w", j.as, withSalvage(err))
		if r.cluster.gone(ctx) {
			return err
		}
		failed = append(failed, err)
	}
	if r.withReferences != nil {
		r.bar.Line("WARNING: " + referencesNote(r.withReferences))
	}
	var incomplete error
	if failed != nil {
		incomplete = &streamsError{"cannot restore", failed, fmt.Sprintf("Restored: %s.", count(r.restored+r.there, "stream"))}
	}
	return cmp.Or(r.awaitReplicas(ctx, replicas, incomplete), incomplete)
}

// restoreOrCompare restores a job's stream if its name is free, and otherwise checks the stream that has the name.
func (r *restore) restoreOrCompare(ctx context.Context, j *job, nodes map[string]int) error {
	if _, exists := r.taken[j.as]; !exists {
		r.fit(j, nodes)
		err := r.restoreStream(ctx, j)
		if !hasCode(err, duplicateTable) || j.erasure != nil {
			return err
		}
		// The last statement of an interrupted run may have ended after this run began.
		now, _ := r.takenNames(ctx) // if this fails, the earlier err is returned
		if _, exists = now[j.as]; !exists {
			return err
		}
		r.taken[j.as] = now[j.as]
	}
	j.Replicas = 0
	return r.compare(ctx, j, r.taken[j.as])
}

// expectFiles prefetches the files of the given jobs, across streams, until done is called.
func expectFiles(ctx context.Context, jobs []*job) (done func()) {
	if len(jobs) == 0 {
		return func() {}
	}
	var all []*file
	for _, j := range jobs {
		files, _ := j.folder.cover(ctx, j.Base, j.Last) // the job meets the error again, and reports it
		all = append(all, files...)
	}
	return jobs[0].folder.ahead.Expect(stored(all))
}

func (r *restore) takenNames(ctx context.Context) (map[string]streamKey, error) {
	taken := make(map[string]streamKey)
	var s stream
	rows, _ := r.cluster.Query(ctx, "SELECT name, stream_id, created_at FROM walle.streams")
	_, err := pgx.ForEachRow(rows, []any{&s.Name, &s.ID, &s.Created}, func() error {
		taken[s.Name] = s.key()
		return nil
	})
	return taken, err
}

// compare returns an error unless the existing stream with the job's name has the job's entries. A stream that an
// earlier run restored may have been appended to and trimmed since. compare recognizes such a stream by its terms.
func (r *restore) compare(ctx context.Context, j *job, existing streamKey) error {
	b, entries, err := r.peekEnd(ctx, j)
	if err != nil {
		return err
	}
	has := b.base.same(j.restoredLast())
	if len(entries) > 0 && positionOf(&entries[0]).same(j.restoredLast()) {
		has, entries = true, entries[1:]
	}
	afterRestore := func(t replication.Term) bool { return t > j.Term+state.RestoreMargin }
	var differs string
	switch longer := len(entries) > 0 && !afterRestore(entries[0].Term); {
	case !has && j.erasure != nil:
		return errors.New("it exists in the cluster, with other entries or other erasures. " +
			"To continue an erasure, give the same backup and --erase options as before. For a new one, use --as with a free name")
	case !has || longer && j.Last.ID == 0:
		differs = "with other entries"
	case !b.schema.Extends(j.Schema):
		differs = "with other columns"
	case j.Last.ID == 0 && existing != j.key() && !afterRestore(b.term): // all empty streams have the same entries
		differs = "but was created anew, and would repeat the terms of the backup"
	case b.base.ID > j.Base.ID && (r.from || !afterRestore(b.term)):
		differs = fmt.Sprintf("but is trimmed to entry %d", b.base.ID+1)
	case longer && r.cut:
		differs = fmt.Sprintf("with entries after %d", j.Last.ID)
	default:
		r.there++
		r.bar.Line(fmt.Sprintf("stream %q is there already", j.as))
		if b.base.ID > j.Base.ID { // the difference comes from a later trim, or from --from
			r.bar.Line(fmt.Sprintf("WARNING: stream %q lacks entries %d-%d of the backup. To get them, restore it under another name",
				j.as, j.Base.ID+1, b.base.ID))
		}
		return nil
	}
	return fmt.Errorf("it exists in the cluster, %s. Restore it under another name, with --stream and --as", differs)
}

func (r *restore) restoreStream(ctx context.Context, j *job) error {
	if j.needsConsent {
		flags := "--stream " + shown(j.as)
		if r.withRoles {
			flags += " in place of --roles"
		}
		return fmt.Errorf("%s. To restore it all the same, run the command again with %s", j.warning, flags)
	}
	if err := r.checkRoles(j); err != nil {
		return err
	}
	if err := r.checkLost(ctx, j); err != nil {
		return err
	}
	if warning := r.tiers.warning(j); warning != "" {
		r.bar.Line("WARNING: " + warning)
	}
	err := r.sendStream(ctx, j)
	if errors.Is(err, errLaterColumn) {
		r.bar.Line(fmt.Sprintf("WARNING: stream %q: %v, so it gets the columns of the next backup", j.as, err))
		j.Schema = j.laterSchema
		err = r.sendStream(ctx, j)
	}
	if err != nil {
		return err
	}
	r.restored++
	if j.states.isElsewhere() {
		r.withReferences = append(r.withReferences, j.as)
	}
	if j.Last.ID > j.Base.ID {
		r.bar.Line(fmt.Sprintf("stream %q ends with entry %d, and begins with entry %d", j.as, j.Last.ID, j.Base.ID+1))
	} else {
		r.bar.Line(fmt.Sprintf("stream %q ends with entry %d, and is empty", j.as, j.Last.ID))
	}
	if j.leftOut.last > j.leftOut.base {
		r.bar.Line(fmt.Sprintf("stream %q: the entries %s had been trimmed, and are left out. --from %d restores them too",
			j.as, rangesOf(j.leftOut), j.leftOut.base+1))
	}
	if j.warning != "" {
		r.bar.Line(fmt.Sprintf("WARNING: stream %q: %s", j.as, j.warning))
	}
	return nil
}

// errLaterColumn happens if the clocks of the writer and the catalog differ, or the catalog has forgotten a change.
var errLaterColumn = errors.New("an entry has a column that seems to have been added or altered later")

// hides reports whether a row has a value that only the columns of a later record would show.
func (j *job) hides(data []byte) bool {
	if j.laterSchema == nil || len(j.laterSchema.Columns) == len(j.Schema.Columns) {
		return false
	}
	for range j.Schema.Columns {
		_, data, _ = row.Cut(data) // the cluster refuses a malformed row
	}
	return len(data) > 0
}

func (r *restore) sendStream(ctx context.Context, j *job) error {
	options, err := r.options(j)
	if err != nil {
		return err
	}
	inherited, err := r.inheritance(ctx, j)
	if err != nil {
		return err
	}
	options = append(options, inherited...)
	// Set only if the restored columns may be narrower than those with which the entries were written.
	var rewound *state.Schema
	if j.laterSchema.IsRedefined() && !j.Schema.Equal(j.laterSchema) {
		rewound = j.Schema
	}
	rows, err := rowcodec.NewVerifier(rewound)
	if err != nil {
		return err
	}
	j.expiry, j.states = j.newExpiry(), newStateLog(&j.stream)
	return r.copyFrom(ctx, "COPY walle.restore FROM STDIN ("+strings.Join(options, ", ")+")", func(w *rowWriter) error {
		base := &replication.Entry{ID: j.Base.ID, Term: j.above, AppendedAt: j.Base.At,
			GroupEnd: true, Chain: j.Base.Chain}
		if err := w.entry(base); err != nil {
			return err
		}
		send, skip := j.senders(w)
		err := j.folder.readAcross(ctx, j.Base, j.Last, func(e *replication.Entry) error {
			if e.ID%barEntries == 0 {
				r.bar.Add(barEntries, fmt.Sprintf("stream %q, entry %d", j.as, e.ID))
			}
			if j.hides(e.Data) || rows.Verify(e.Data) != nil {
				return errLaterColumn
			}
			j.expiry.add(e)
			j.states.add(e)
			r.pace.wait(ctx, e.Size())
			return send(e)
		}, skip)
		if err != nil {
			return err
		}
		return r.checkSnapshot(ctx, j) // before the stream gets its name
	})
}

// options returns the options for COPY walle.restore.
func (r *restore) options(j *job) ([]string, error) {
	options := append([]string{"FORMAT binary", "stream " + literal(j.as)}, spell(j.request(), " ")...)
	if j.Schema != nil {
		schema, err := json.Marshal(j.restoredSchema())
		if err != nil {
			return nil, err
		}
		options = append(options, "columns "+literal(string(schema)))
	}
	if j.Access != nil && !r.noRoles {
		access, err := json.Marshal(j.Access)
		if err != nil {
			return nil, err
		}
		options = append(options, "access "+literal(string(access)))
	}
	return append(options, r.tiers.options(j)...), nil
}

// inheritance returns the option inheritance of COPY walle.restore, if the stream needs it.
func (r *restore) inheritance(ctx context.Context, j *job) ([]string, error) {
	awaited, err := r.awaited(ctx, j)
	inherited := state.Inheritance{FormerColumns: j.formerColumns(), Indexes: j.Indexes, Awaited: awaited,
		RemovedRetention: r.removedLimits(j)}
	r.inheritCounter(ctx, j, &inherited)
	hasCounter := j.Schema != nil && j.Schema.Counter != nil
	hasRemoval := inherited.RemovedRetention != state.Retention{}
	if err != nil || (len(inherited.FormerColumns)+len(j.Indexes)+len(awaited) == 0 && !hasCounter && !hasRemoval) {
		return nil, err
	}
	text, err := json.Marshal(inherited)
	return []string{"inheritance " + literal(string(text))}, err
}

var errStopped = errors.New("the cluster takes no more rows")

// copyFrom runs a COPY … FROM STDIN with the rows that write produces. If write fails, so does the statement.
func (r *restore) copyFrom(ctx context.Context, statement string, write func(*rowWriter) error) error {
	in, out := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		w := newRowWriter(out)
		err := write(w)
		if err == nil {
			err = w.end()
		}
		out.CloseWithError(err)
		ended <- err
	}()
	_, err := r.cluster.PgConn().CopyFrom(ctx, in, statement)
	in.CloseWithError(errStopped) // unblock the writer, in case the cluster has refused the remaining rows
	if written := <-ended; written != nil && !errors.Is(written, errStopped) {
		return written // the cluster's error is only a consequence
	}
	return err
}
