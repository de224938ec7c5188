package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// A time T lies between two records. The options, rights and trim points come from the earlier record, because their
// changes carry no times. The later record supplies the entries, streams and changes of names and columns up to T:
//
//	      earlier              T                 later
//	a  [1 …… 100]  101 … 140   |  141 … 200  TRIM  [190 … 200]     a is restored with 1 … 140
//	b  [1 …… 10]               |  DROP                             b with 1 … 10
//	c              CREATE 1 2  |  RENAME TO d      [1 2]           c with 1 2

// asOfTime plans to restore all streams as they were at the target's time.
func (p *planner) asOfTime(ctx context.Context) (*plan, error) {
	t, records := p.until.at, p.history.records
	if last := records[len(records)-1].began; t.After(last) {
		return nil, fmt.Errorf("--until is after the backup, which was made at %s", timeText(last))
	}
	at := p.history.at(t)
	earlier, err := p.load(ctx, max(at, 0))
	later := earlier
	if err == nil && at >= 0 && at+1 < len(records) && t.After(records[at].began) {
		later, err = p.load(ctx, at+1)
	}
	if err != nil {
		return nil, err
	}
	all := &plan{asOf: t, nodes: later.Nodes, later: later, jobs: p.streamsAt(t, earlier, later)}
	all.jobs = p.refuseFutureDates(all.jobs)
	if at < 0 && p.streams == nil {
		if len(all.jobs) == 0 {
			return nil, fmt.Errorf("--until is before the first backup, which was made at %s, "+
				"and has no stream that existed then", timeText(earlier.Began))
		}
		p.warn(fmt.Sprintf("the first backup was made at %s, and lacks what was trimmed or dropped before",
			timeText(earlier.Began)))
	}
	all.rights = rightsFor(all.jobs, earlier.Rights, later.Rights)
	return all, nil
}

// streamsAt lists the streams that existed at t, with the names that they had.
func (p *planner) streamsAt(t time.Time, earlier, later *indexed) (jobs []*job) {
	candidates := slices.Concat(earlier.Streams, slices.DeleteFunc(slices.Clone(later.Streams), func(s stream) bool {
		return earlier.streams[s.key()] != nil
	}))
	names, taken := namesAt(t, later.NameChanges), make(map[string]bool)
	columns := columnChanges(later.NameChanges)
	for _, s := range candidates {
		name, changed := names[s.key()]
		delete(names, s.key())
		if s.Dropped || s.Created.After(t) || changed && name == "" {
			continue
		}
		if now := later.streams[s.key()]; !changed {
			if name = s.Name; now == nil || now.Name != name {
				p.warnOf(name, "was dropped or renamed at an unknown time before "+timeText(later.Began))
			}
		}
		if taken[name] {
			other := fmt.Sprint("stream_", s.ID)
			p.warnOf(name, fmt.Sprintf("may mean two streams. The newer one is called %q", other))
			name = other
		}
		taken[name] = true
		j := &job{stream: s, as: name, folder: p.folders.of(s.key()), between: true}
		j.setColumns(t, later.streams[s.key()], columns[s.key()])
		jobs = append(jobs, j)
	}
	for _, c := range later.NameChanges {
		name := names[changedKey(c)]
		delete(names, changedKey(c))
		// Add a failing job, so that another stream that once had the name is not restored in its place.
		if name != "" && !c.Created.After(t) {
			unseen := stream{StreamDump: state.StreamDump{Name: name, ID: c.ID, Created: c.Created}}
			jobs = append(jobs, &job{stream: unseen, as: name, err: errors.New("it " + neverSaved)})
		}
	}
	return jobs
}

const neverSaved = "existed then, but was dropped before a backup had it"

// warnOf prints a warning about a stream, if the stream is selected for the restore.
func (p *planner) warnOf(name, text string) {
	if p.streams == nil || slices.Contains(p.streams, name) {
		p.warn(fmt.Sprintf("stream %q %s", name, text))
	}
}

// namesAt returns the name at time t of each stream that changes mentions. The name is "" if the stream was dropped by
// then.
func namesAt(t time.Time, changes []state.NameChange) map[streamKey]string {
	names := make(map[streamKey]string)
	for _, c := range changes {
		if c.Column > 0 {
			continue
		}
		if _, known := names[changedKey(c)]; !c.At.After(t) {
			names[changedKey(c)] = c.To
		} else if !known {
			names[changedKey(c)] = c.From
		}
	}
	return names
}

func changedKey(c state.NameChange) streamKey { return streamKey{c.ID, c.Created.UnixMicro()} }

// rightsFor returns the roles of the earlier record, plus those roles of the later record that the jobs' owners and
// grants refer to. Either record may be nil.
func rightsFor(jobs []*job, earlier, later *rights.Dump) *rights.Dump {
	if earlier == nil || later == nil {
		return cmp.Or(earlier, later)
	}
	known := make(map[string]bool)
	for _, r := range earlier.Roles {
		known[r.Name] = true
	}
	both := *earlier
	for _, r := range later.Roles {
		refers := func(j *job) bool { return j.Access != nil && j.Access.RefersTo(r.Name) }
		if !known[r.Name] && slices.ContainsFunc(jobs, refers) {
			both.Roles = append(slices.Clip(both.Roles), r)
		}
	}
	return &both
}

// findEntries sets the entries that a stream had at the target's time.
func (p *planner) findEntries(ctx context.Context, j *job) error {
	before, after, complete, err := p.versions(ctx, j.key())
	switch {
	case err != nil:
		return err
	case before == nil && after == nil:
		return errUnread
	}
	j.setCounter(before, after)
	first := cmp.Or(before, after)
	j.Term, j.Base, j.Last, j.Trimmed = cmp.Or(after, before).Term, first.Base, first.Last, first.Trimmed
	if before == nil && j.Base.ID > 0 {
		j.warning = fmt.Sprintf("it may have had entries before %d, which were trimmed before a backup had them",
			j.Base.ID+1)
	}
	if err := j.cut(ctx, p.until); err != nil || j.Last.ID < first.Last.ID {
		return err
	}
	if before != nil && after != nil {
		if err := j.extend(ctx, after, p.until); err != nil {
			return err
		}
	}
	if point, ok := recoveryBetween(before, after); ok && point <= j.Last.ID {
		j.recovered = true
		j.warning = cmp.Or(j.warning, fmt.Sprintf("it may have had entries after %d, which a recovery dropped "+
			"before a backup had them", j.Last.ID))
	}
	if !complete && j.warning == "" && j.Last.ID == cmp.Or(after, before).Last.ID {
		j.warning = fmt.Sprintf("it may have had entries after %d, which no backup has read", j.Last.ID)
	}
	return nil
}

// recoveryBetween returns the lowest recovery point that the stream has in the later record but not in the earlier
// one. Either argument may be nil.
func recoveryBetween(before, after *stream) (point replication.EntryID, ok bool) {
	known := len(cmp.Or(before, new(stream)).Recoveries)
	if after == nil || len(after.Recoveries) <= known {
		return 0, false
	}
	return slices.Min(after.Recoveries[known:]), true
}

// versions returns a stream's state in the records before and after the target's time. Either may be nil. It skips
// records that could not read the stream. complete means that some run has read all entries up to that time.
func (p *planner) versions(ctx context.Context, key streamKey) (before, after *stream, complete bool, err error) {
	find := func(i int) (s *stream) {
		if r, loadErr := p.load(ctx, i); loadErr != nil {
			err = loadErr
		} else if s = r.streams[key]; s != nil {
			complete = !s.Incomplete && !r.Began.Before(p.until.at)
		}
		return s
	}
	i := p.history.at(p.until.at)
	for ; i >= 0; i-- {
		s := find(i)
		if s != nil && (s.Unread || s.Base.ID > 0 && !p.until.includes(s.Base)) {
			continue
		}
		before = s
		break
	}
	for complete = complete && before != nil; err == nil && !complete && i+1 < len(p.history.records); i++ {
		s := find(i + 1)
		if s == nil {
			break
		}
		if !s.Unread {
			after = s
		}
	}
	return before, after, complete, err
}

// extend adds a later record's entries to the job, up to a target. A trim or a recovery in between may have broken the
// chain. In that case the job gets the later entries only if the stream had some of them at the target's time.
func (j *job) extend(ctx context.Context, after *stream, until target) error {
	// If the earlier run did not read the stream to its end, it is unknown which entries the consumers saw beyond the
	// job's last entry.
	j.Consumers = capped(j.Consumers, j.Last.ID)
	continues, err := j.folder.continues(ctx, j.Last, after.Last)
	if err != nil {
		return err
	}
	if continues {
		if j.Trimmed == 0 {
			j.orderly = j.Last
		}
		j.Trimmed = max(after.Base.ID, after.Trimmed)
		j.Last, err = j.folder.cut(ctx, j.Last, after.Last, until)
		return err
	}
	later := job{stream: *after, folder: j.folder}
	switch err := later.cut(ctx, until); {
	case errors.Is(err, errTrimmed):
		j.warning = fmt.Sprintf("it may have had entries after %d, which were trimmed before a backup had them",
			j.Last.ID)
	case err != nil:
		return err
	case later.Last.At > j.Last.At:
		j.warning = fmt.Sprintf("it does not continue the backup before, because of a trim or a recovery. "+
			"An earlier time restores the entries %d to %d of that one", j.Base.ID+1, j.Last.ID)
		if err := j.rewindConsumers(ctx, &later.stream); err != nil {
			return err
		}
		j.Base, j.Last, j.Trimmed = later.Base, later.Last, later.Trimmed
	default:
		j.warning = fmt.Sprintf("a recovery has dropped some of its entries, perhaps before that time. "+
			"They are restored, up to entry %d", j.Last.ID)
	}
	return nil
}
