package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/client"
	"github.com/walle-log/walle/replication"
)

// consumer is a consumer in the record of its stream. Replication slots are left out: their subscribers keep positions
// of their own, which may lie beyond the restored entries.
type consumer struct {
	Name       string
	Created    time.Time
	Owner      string
	Hold       bool `json:",omitempty"`
	LeaseMS    int64
	MaxLeaseMS int64 `json:",omitempty"`

	Entry   replication.EntryID // the last one that is acknowledged
	AckedAt time.Time           `json:",omitzero"`
	Unread  bool                `json:",omitempty"` // Entry is not known, so it begins with the first entry
}

// consumers has consumers by their streams.
type consumers map[replication.StreamID][]consumer

func (c *cluster) consumers(ctx context.Context) (consumers, error) {
	rows, _ := c.Query(ctx, `SELECT stream_id, name, created_at, owner, hold, lease_ms, coalesce(max_lease_ms, 0),
		coalesce(entry_id, 0), acked_at, entry_id IS NULL FROM walle.consumers WHERE plugin IS NULL AND stream_id IS NOT NULL`)
	all := make(consumers)
	var stream replication.StreamID
	var o consumer
	var ackedAt *time.Time
	_, err := pgx.ForEachRow(rows, []any{
		&stream, &o.Name, &o.Created, &o.Owner, &o.Hold, &o.LeaseMS, &o.MaxLeaseMS, &o.Entry, &ackedAt, &o.Unread,
	}, func() error {
		o.Created, o.AckedAt = o.Created.UTC(), cmp.Or(ackedAt, new(time.Time)).UTC()
		all[stream] = append(all[stream], o)
		return nil
	})
	if hasCode(err, undefinedTable) { // an older node
		return nil, nil
	}
	return all, err
}

// recoveries has walle.streams.recovery_points of the streams that were ever recovered.
type recoveries map[replication.StreamID][]replication.EntryID

func (c *cluster) recoveries(ctx context.Context) (recoveries, error) {
	rows, _ := c.Query(ctx, "SELECT stream_id, unnest(recovery_points) FROM walle.streams")
	all := make(recoveries)
	var stream replication.StreamID
	var point replication.EntryID
	_, err := pgx.ForEachRow(rows, []any{&stream, &point}, func() error {
		all[stream] = append(all[stream], point)
		return nil
	})
	if hasCode(err, undefinedColumn) { // an older node
		return nil, nil
	}
	return all, err
}

// progress is where the consumers stand.
type progress struct {
	consumers  consumers
	recoveries recoveries // the positions have taken at least these into account
}

func (c *cluster) progress(ctx context.Context) (p progress, err error) {
	if p.recoveries, err = c.recoveries(ctx); err == nil {
		p.consumers, err = c.consumers(ctx)
	}
	if err != nil {
		return p, fmt.Errorf("the positions of consumers: %w", err)
	}
	return p, nil
}

// asOf returns the consumers of a stream, taken back by the restarts and recoveries up to a later progress. A later
// position alone does not show a recovery: it may be unavailable, or far in the new entries.
func (p progress) asOf(later progress, stream replication.StreamID) []consumer {
	list := lowest(p.consumers[stream], later.consumers[stream])
	if known, points := len(p.recoveries[stream]), later.recoveries[stream]; len(points) > known {
		return capped(list, slices.Min(points[known:]))
	}
	return list
}

// addConsumers puts consumers into the streams of a record. Their positions were read before the entries, so they are
// not ahead of any stream: a result that was appended before its input was acknowledged is in the backup too. But a
// recovery in between may have issued their ids again. If a stream has failed, any consumer's results may be missing.
func (r *run) addConsumers(ctx context.Context, streams []stream, before progress, known map[streamKey]*stream) error {
	if len(before.consumers) == 0 {
		return nil
	}
	after, err := r.cluster.progress(ctx)
	if err != nil {
		return err
	}
	partial := len(r.failed) > 0
	for i := range streams {
		s := &streams[i]
		s.Consumers = before.asOf(after, s.ID)
		for _, o := range s.Consumers {
			if o.Unread {
				r.failed = append(r.failed, fmt.Errorf("stream %q: the position of consumer %q is not available", s.Name, o.Name))
			}
		}
		var previous []consumer
		if p := known[s.key()]; p != nil {
			previous = p.Consumers
		}
		if partial {
			s.Consumers = heldBack(s.Consumers, previous)
		} else if s.Incomplete { // it may have kept the entries of that record
			s.Consumers = lowest(s.Consumers, previous)
		}
	}
	return nil
}

// heldBack returns list without what was acknowledged since the previous record. A consumer that has acknowledged
// entries, and has no position in that record, gets none.
func heldBack(list, previous []consumer) []consumer {
	created := make(map[string]time.Time, len(previous))
	for _, o := range previous {
		if !o.Unread {
			created[o.Name] = o.Created
		}
	}
	list = lowest(list, previous)
	for i, o := range list {
		list[i].Unread = o.Unread || !o.AckedAt.IsZero() && !created[o.Name].Equal(o.Created)
	}
	return list
}

// lowest returns list, with the position that a consumer has in others where that is lower.
func lowest(list, others []consumer) []consumer {
	byName := make(map[string]consumer, len(others))
	for _, o := range others {
		byName[o.Name] = o
	}
	list = slices.Clone(list)
	for i := range list {
		if other, ok := byName[list[i].Name]; ok && !other.Unread && other.Created.Equal(list[i].Created) {
			list[i].Entry = min(list[i].Entry, other.Entry)
		}
	}
	return list
}

// consumersAt leaves out what happened to the consumers of a job after a time; zero is the end of the backup.
func (j *job) consumersAt(t time.Time) {
	if t.IsZero() {
		return
	}
	j.Consumers = slices.DeleteFunc(slices.Clone(j.Consumers), func(o consumer) bool { return o.Created.After(t) })
	for i := range j.Consumers {
		j.Consumers[i].Unread = j.Consumers[i].Unread || j.Consumers[i].AckedAt.After(t)
	}
}

// forgetStarts is for consumers from a record after the target's time. A position that was not acknowledged has no time,
// and may be that of a later RESTART.
func (j *job) forgetStarts() {
	j.Consumers = slices.Clone(j.Consumers)
	for i := range j.Consumers {
		o := &j.Consumers[i]
		o.Unread = o.Unread || o.AckedAt.IsZero() && o.Entry > j.Base.ID
	}
}

// capped returns list, with no position beyond an entry.
func capped(list []consumer, last replication.EntryID) []consumer {
	list = slices.Clone(list)
	for i := range list {
		list[i].Entry = min(list[i].Entry, last)
	}
	return list
}

// rewindConsumers prepares the consumers of a job for the entries of a later record, which may have other ones under
// the same ids. No position stays beyond the last entry that both have in common.
func (j *job) rewindConsumers(ctx context.Context, later *stream) error {
	if len(j.Consumers) == 0 {
		return nil
	}
	common, most := later.Base.ID, min(j.Last.ID, later.Last.ID)
	for common < most { // a chain covers all entries before it, so this can bisect
		id := most - (most-common)/2
		ours, err := j.folder.find(ctx, id, j.Last)
		if err != nil {
			return err
		}
		theirs, err := j.folder.find(ctx, id, later.Last)
		if err != nil {
			return err
		}
		if ours.ID == id && ours.same(theirs) {
			common = id
		} else {
			most = id - 1
		}
	}
	j.Consumers = capped(lowest(j.Consumers, later.Consumers), common)
	return nil
}

// holds reports whether retention waits for a consumer of the stream.
func (s *stream) holds() bool {
	return slices.ContainsFunc(s.Consumers, func(o consumer) bool { return o.Hold })
}

// retainHeld gives a stream the retention that had to wait for its consumers with a hold. Only the run that has made the
// stream does so. Later it may have other entries, and an operator may have chosen to keep them.
func (r *restore) retainHeld(ctx context.Context, j *job, existed bool) error {
	if !j.holds() || j.RetentionMS == 0 || r.noRetention {
		return nil
	}
	statement := fmt.Sprintf("ALTER STREAM %s SET (retention = '%dms')", qualified(j.as), j.RetentionMS)
	if !existed {
		_, err := r.cluster.Exec(ctx, statement)
		return err
	}
	var none bool
	err := r.cluster.QueryRow(ctx, "SELECT retention_ms IS NULL FROM walle.streams WHERE name = $1", j.as).Scan(&none)
	if none {
		r.bar.Line(fmt.Sprintf("WARNING: stream %q has no retention. To give it that of the backup, run %s", j.as, statement))
	}
	return err
}

// restoreConsumers creates those consumers of a restored stream that are missing.
func (r *restore) restoreConsumers(ctx context.Context, j *job) error {
	if len(j.Consumers) == 0 {
		return nil
	}
	rows, _ := r.cluster.Query(ctx, "SELECT name FROM walle.consumers WHERE stream = $1", j.as)
	present, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return err
	}
	slices.Sort(present)
	var failed []error
	for _, o := range j.Consumers {
		if _, there := slices.BinarySearch(present, o.Name); !there && !r.cluster.gone(ctx) {
			failed = append(failed, r.restoreConsumer(ctx, j, o))
		}
	}
	return cmp.Or(errors.Join(failed...), ctx.Err())
}

func (r *restore) restoreConsumer(ctx context.Context, j *job, o consumer) error {
	name, next := pgx.Identifier{o.Name}.Sanitize(), min(o.Entry, j.Last.ID)+1
	if o.Unread {
		next = j.Base.ID + 1
	}
	statements := fmt.Sprintf("CREATE CONSUMER %s ON %s FROM %d WITH (restored, hold = %v, lease = '%dms'",
		name, qualified(j.as), next, o.Hold, o.LeaseMS)
	if o.MaxLeaseMS > 0 {
		statements += fmt.Sprintf(", max_lease = '%dms'", o.MaxLeaseMS)
	}
	if statements += ")"; !r.noRoles { // in the same message, so that a kill of this program does not come between them
		statements += fmt.Sprintf("; ALTER CONSUMER %s OWNER TO %s", name, pgx.Identifier{o.Owner}.Sanitize())
	}
	warn := func(format string, args ...any) {
		r.bar.Line(fmt.Sprintf("WARNING: consumer %q of stream %q %s", o.Name, j.as, fmt.Sprintf(format, args...)))
	}
	switch _, err := r.cluster.PgConn().Exec(ctx, statements).ReadAll(); {
	case hasCode(err, duplicateObject) && j.as != j.Name:
		warn("is left out, because its name is taken. Its next entry was %d", next)
		return nil
	case hasCode(err, undefinedObject):
		warn("belongs to you, because there is no role %q", o.Owner)
	case err != nil:
		return fmt.Errorf("consumer %q: %w", o.Name, client.Explain(err))
	}
	if o.Unread {
		warn("begins with the first entry, because the backup does not have its position")
	} else if next <= j.Base.ID {
		warn("is lost: it needs entry %d, and the backup begins with %d", next, j.Base.ID+1)
	}
	return nil
}
