package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/cmd/walle/backup/erase"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/replication"
)

// An erased stream replaces its original in three steps, so that the cluster has all entries at all times:
//
//  1. A restore with --as makes a copy beside the original. The original's consumers still have their names, so the copy
//     only awaits them. It gets no retention either, which their holds could not stop.
//  2. The user renames the original, repeats that restore as a check, drops the original, and gives the copy its name.
//  3. The same restore without --as recognizes the copy by its chain, and adds the consumers and the retention.

const eraseGuide = "docs/guide/erase.md"

// erasure is what --erase adds to a job.
type erasure struct {
	*erase.Eraser
	erase.Result
	besideOriginal bool // this is step 1
	awaitsLimits   bool // the erased copy exists as step 1 left it, without its retention
}

// planErasure reads all entries of a job, so that a wrong request fails before the cluster is changed.
func (j *job) planErasure(ctx context.Context, request erase.Request) error {
	if j.above+state.RestoreMargin > state.RestoreMaxUnprivileged {
		return errors.New("it was restored or erased so often that its remaining terms are kept for emergencies. " +
			"Copy its rows into a new stream")
	}
	eraser, err := erase.New(request, erase.Stream{Schema: j.Schema, Consumed: consumedColumns(j.Consumers),
		Base: replication.Position{ID: j.Base.ID, Chain: j.Base.Chain}, Last: j.Last.ID})
	if err != nil {
		return err
	}
	pass := eraser.Begin()
	j.expiry = j.newExpiry()
	err = j.folder.readAcross(ctx, j.Base, j.Last, func(e *replication.Entry) error {
		j.expiry.add(e)
		_, err := pass.Rewrite(*e)
		return err
	}, func(end position) error {
		pass.Skip(end.ID)
		return nil
	})
	if err != nil {
		return err
	}
	result, err := pass.Finish()
	if err != nil {
		return err
	}
	j.erasure = &erasure{Eraser: eraser, Result: result}
	return hideErrors(j.Consumers)
}

func consumedColumns(list []consumer) map[int]string {
	names := make(map[int]string)
	for _, o := range list {
		if o.Workers.Due != 0 {
			names[o.Workers.Due] = o.Name
		}
		if o.Workers.Filter != nil {
			names[o.Workers.Filter.Column] = o.Name
		}
	}
	return names
}

// hideErrors removes the workers' error texts from all entries, not only from the chosen ones. One RETRY gives the
// same text to a whole batch, so any entry's error may quote an erased value.
func hideErrors(list []consumer) error {
	for i, o := range list {
		if !o.hasQueue() {
			continue
		}
		options := state.Workers{Ordered: o.Workers.Ordered, Due: o.Workers.Due}
		var q *queue.Queue
		snapshot, err := dispatch.ParseSaved(o.Queue.State, &options)
		if err == nil {
			q, err = queue.Restore(options, snapshot, queue.DefaultLimits())
		}
		if err != nil {
			return fmt.Errorf("the state of consumer %q: %w", o.Name, err)
		}
		q.HideErrors()
		list[i].Queue.State = dispatch.Save(q)
	}
	return nil
}

func (x *erasure) describe(stream string) string {
	text := fmt.Sprintf("stream %q: --erase changes %d of %s", stream, x.Changed,
		plural.Count(x.Chosen, "chosen entry", "chosen entries"))
	if x.Changed == 0 {
		return "WARNING: " + text + ". Check the columns"
	}
	return text
}

func (x *erasure) nextStep() string {
	if x.besideOriginal {
		return "Swap the copy with the original, and run this command without --as for the consumers and the retention: see " +
			eraseGuide
	}
	return "A follower continues from a saved position only after you set the position's stream to 0. " +
		"Backups, the archive and the nodes' disks may still have the old values: see " + eraseGuide
}

// findErasureStep looks for the original and for the erased stream in the cluster.
func (r *restore) findErasureStep(ctx context.Context, j *job) error {
	for name, key := range r.taken {
		if key != j.key() && name != j.as {
			continue
		}
		var tail *replication.EntryID
		if err := r.cluster.QueryRow(ctx, "SELECT tail_entry_id FROM walle.streams WHERE name = $1", name).Scan(&tail); err != nil {
			return err
		}
		switch {
		case tail == nil:
			return fmt.Errorf("no majority of stream %q answers. Try again", name)
		case key != j.key():
			awaits, err := r.awaitsLimits(ctx, j)
			if err != nil {
				return err
			}
			j.erasure.awaitsLimits = awaits && *tail == j.Last.ID
		case name == j.as && j.erasure.Changed == 0:
			return errors.New("it has no values to erase. If it is the erased copy, and a backup has run since the swap, " +
				"add --until with the time of the backup that you copied. walle restore --list, without other options, shows the times")
		case name == j.as:
			return errors.New("nothing is erased, because a restore never changes a stream that exists. " +
				"Make a copy with --as, and swap the two: see " + eraseGuide)
		case *tail > j.Last.ID && !r.cut:
			return fmt.Errorf("it would lack the entries %s of stream %q. Stop the writers, and make a new backup",
				rangesOf(span{j.Last.ID, *tail}), name)
		default:
			j.erasure.besideOriginal = true
			if err := r.checkUnchanged(ctx, j, name); err != nil {
				return err
			}
			if err := r.warnLostIndex(ctx, j, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// awaitsLimits reports whether the job's stream has had no retention limits since it was restored. This distinguishes
// the copy of step 1 from a stream that was restored without an original beside it, whose limits are either set or
// marked as removed.
func (r *restore) awaitsLimits(ctx context.Context, j *job) (bool, error) {
	dump, err := r.cluster.dump(ctx)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(dump.Streams, func(s state.StreamDump) bool {
		return s.Name == j.as && s.Options().Retention == state.Retention{} && s.RemovedRetention == j.RemovedRetention
	}), nil
}

// warnLostIndex warns of what is lost when an original with abandoned entries is dropped. The copy's index is built
// from its entries, so only the original's index knows the keys of the abandoned entries.
func (r *restore) warnLostIndex(ctx context.Context, j *job, original string) error {
	if _, keyed := j.Schema.KeyIndex(); !keyed {
		return nil
	}
	files, err := j.folder.cover(ctx, j.Base, j.Last)
	for _, f := range slices.Backward(files) {
		if !f.lost {
			continue
		}
		effect := fmt.Sprintf("every look-up by key fails without a bound such as entry_id > %d", f.last.ID)
		if _, versioned := j.Schema.VersionIndex(); versioned {
			effect += ". Versions may skip numbers, and a row that gives its version may get one that an abandoned entry had"
		}
		r.bar.Line(fmt.Sprintf("WARNING: stream %q: its index will not know the keys of the abandoned entries, so %s. "+
			"Try your programs on it before you drop %q: see %s", j.as, effect, original, eraseGuide))
		break
	}
	return err
}

// awaitsSwap reports whether the job makes an erased copy whose original is still there.
func (j *job) awaitsSwap() bool { return j.erasure != nil && j.erasure.besideOriginal }

// justSwapped reports whether an earlier run created the job's stream, and left it to this run to set the retention.
func (j *job) justSwapped() bool { return j.erasure != nil && j.erasure.awaitsLimits }

// restoredLast returns the position that the job's last entry has in the cluster.
func (j *job) restoredLast() position {
	last := j.Last
	if j.erasure != nil {
		last.Chain = j.erasure.Chain
	}
	return last
}

// senders returns the functions that write the job's entries without the erased values, and its abandoned ranges.
func (j *job) senders(w *rowWriter) (send func(*replication.Entry) error, skip func(end position) error) {
	if j.erasure == nil {
		return w.entry, w.lost
	}
	pass := j.erasure.Begin()
	send = func(e *replication.Entry) error {
		erased, err := pass.Rewrite(*e)
		if err != nil {
			return err
		}
		return w.entry(&erased)
	}
	skip = func(end position) error {
		end.Chain = pass.Skip(end.ID)
		return w.lost(end)
	}
	return send, skip
}
