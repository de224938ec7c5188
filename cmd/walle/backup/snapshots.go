package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/walle-log/walle/internal/statelog"
	"github.com/walle-log/walle/replication"
)

const checkpointsGuide = "docs/guide/checkpoints.md#back-up"

// stateLog is what consecutive entries of a stream tell about its snapshots.
//
// The Go client's Replicate writes the log of a state machine. Such a log is usable only from its first entry or from
// a snapshot. The option service does not identify such a log: older logs lack it, and other programs use it too. So
// the backup recognizes the log by its entries: see package statelog.
type stateLog struct {
	foreign bool // the entries were not written by Replicate
	// snapshot is the last entry that the newest snapshot covers, and reference is the same for the newest checkpoint.
	// Each is zero if there is none.
	snapshot, reference replication.EntryID
}

func newStateLog(s *stream) stateLog { return stateLog{foreign: s.Schema != nil || s.Shared} }

func (l *stateLog) add(e *replication.Entry) {
	parsed := statelog.Parse(e.Data)
	contained := func() replication.EntryID {
		id := replication.EntryID(parsed.Contains())
		l.foreign = id >= e.ID
		return id
	}
	switch {
	case l.foreign, parsed.Kind == statelog.Foreign:
		l.foreign = true
	case parsed.Kind == statelog.SnapshotEnd && len(parsed.Body) == statelog.SnapshotFieldBytes:
		l.snapshot = contained()
	case parsed.Kind == statelog.Checkpoint && len(parsed.Body) >= statelog.CheckpointFieldBytes:
		l.reference = contained()
	}
}

// isRecognized reports whether the stream is a state machine's log. It requires the end of a snapshot or a reference
// to a checkpoint, since a few entries of any stream may look like commands.
func (l stateLog) isRecognized() bool { return !l.foreign && max(l.snapshot, l.reference) > 0 }

// covers reports whether a new instance of the state machine can start without the entries up to base.
func (l stateLog) covers(base position) bool { return max(l.snapshot, l.reference) >= base.ID }

// isElsewhere reports whether the newest state is a checkpoint that is stored outside the stream.
func (l stateLog) isElsewhere() bool { return !l.foreign && l.reference > l.snapshot }

// referencesNote returns the note about checkpoints that are not in the backup. It uses one line for all streams,
// since a database may have thousands.
func referencesNote(streams []string) string {
	which := fmt.Sprintf("stream %q holds", streams[0])
	if len(streams) > 1 {
		which = fmt.Sprintf("stream %q and %d more hold", streams[0], len(streams)-1)
	}
	return which + " only commands and references to checkpoints. The checkpoints are not in the backup, " +
		"and instances cannot start without them: see " + checkpointsGuide
}

// lackOfSnapshot explains why no instance could start from the entries that were sent. It returns the
// empty string if one can, or if the stream is not a state machine's.
func (j *job) lackOfSnapshot(ctx context.Context) string {
	if j.states.foreign || j.states.covers(j.Base) {
		return ""
	}
	all, end := j.nextSnapshot(ctx, j.states)
	if !all.isRecognized() {
		return ""
	}
	text := fmt.Sprintf("it is the log of a state machine, and the entries %d to %d have no whole snapshot, "+
		"so no instance can start from them", j.Base.ID+1, j.Last.ID)
	if end.ID > 0 {
		text += fmt.Sprintf(". The next snapshot is complete with entry %d, at %s", end.ID, timeText(time.UnixMicro(end.At)))
	}
	return text
}

// nextSnapshot continues l with the entries after the job's last entry, until a snapshot is complete. end is the
// position of that snapshot's end, or zero if there is none. Unreadable files are skipped, since the job does not need
// them.
func (j *job) nextSnapshot(ctx context.Context, l stateLog) (_ stateLog, end position) {
	files := j.folder.from(j.Last.ID + 1)
	defer j.folder.ahead.Expect(stored(files))()
	for _, f := range files {
		for e, err := range f.entries(ctx, j.folder.place) {
			if err != nil || e.ID <= j.Last.ID {
				continue
			}
			l.add(e)
			if l.foreign || l.covers(j.Base) {
				return l, positionOf(e)
			}
		}
	}
	return l, position{}
}

// checkSnapshot refuses an --until at which a state machine has no snapshot to start from. It only warns if the user
// has also given --from, or has given no --until.
func (r *restore) checkSnapshot(ctx context.Context, j *job) error {
	lack := j.lackOfSnapshot(ctx)
	if lack != "" && r.cut && !r.from {
		return fmt.Errorf("%s. Choose another --until, or restore these entries all the same with --stream and --from %d",
			lack, j.Base.ID+1)
	}
	if lack != "" {
		r.bar.Line(fmt.Sprintf("WARNING: stream %q: %s", j.as, lack))
	}
	return nil
}
