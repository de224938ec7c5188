package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// selection is what the flags of walle restore ask for.
type selection struct {
	streams []string // nil: all
	as      string
	// The first entry to restore, if a single stream is selected; 0 means the stream's first entry.
	from  replication.EntryID
	until target
}

// target is where a restored stream ends; zero is the end of the backup.
type target struct {
	entry replication.EntryID
	at    time.Time
}

func (t target) includes(p position) bool {
	return (t.entry == 0 || p.ID <= t.entry) && (t.at.IsZero() || p.At <= t.at.UnixMicro())
}

// plan describes everything that a restore will create.
type plan struct {
	asOf   time.Time
	nodes  []string // the nodes of the cluster that was backed up
	jobs   []*job
	rights *rights.Dump // nil if no roles are to be restored
	later  *indexed     // the first record at or after the target's time; nil if the target is not a time

	options clusterOptions // nil with --stream

	archive bool // the source is an archive, so only jobs is set
}

// job is a stream to restore, with the entries after Base up to Last.
type job struct {
	stream
	as      string           // the stream's name in the cluster
	above   replication.Term // the highest term in the backup for this stream, or for any stream with its name
	folder  *folder
	between bool   // the target lies between two records, and the job's entries are not determined yet
	warning string // how the restored stream may differ from what the user asked for
	err     error  // why it cannot be restored

	needsConsent bool // the entries may differ from those at the target's time, and --stream does not name the stream

	laterSchema *state.Schema // the schema in a later record, which extends Schema; may be nil
	orderly     position      // up to this entry no key repeats a version; zero if that is not known
	// A recovery between the two records may have discarded entries that the stream had at the target's time.
	recovered bool

	leftOut       span // trimmed entries that --from could add
	forOldEntries bool // see retention.go
	expiry        expiry

	states  stateLog // the snapshots found in the entries that were sent
	erasure *erasure // nil without --erase
}

// planner turns a selection into a plan. It needs no cluster.
type planner struct {
	history *history
	folders *folders
	selection
	warn func(string)

	loaded map[int]*indexed // by their index in the history
}

// indexed is a record with its streams indexed by key.
type indexed struct {
	*record
	streams map[streamKey]*stream
}

func (p *planner) load(ctx context.Context, i int) (*indexed, error) {
	if r := p.loaded[i]; r != nil {
		return r, nil
	}
	r, err := p.history.read(ctx, i)
	if errors.Is(err, errDamaged) && i > 0 {
		err = fmt.Errorf("%w. The backup before it is restored with --until %s",
			err, timeText(p.history.records[i-1].began))
	}
	if err != nil {
		return nil, err
	}
	p.loaded[i] = &indexed{r, r.byKey()}
	return p.loaded[i], nil
}

// plan implements source.
func (h *history) plan(ctx context.Context, s selection, warn func(string)) (all *plan, err error) {
	p := &planner{history: h, selection: s, warn: warn, loaded: make(map[int]*indexed)}
	if p.folders, err = listFolders(ctx, h.place.Place); err != nil {
		return nil, err
	}
	if missing := h.missingNewest(ctx); missing != "" && s.until == (target{}) {
		return nil, fmt.Errorf("%s. Put it back, or restore the backup before it with --until %s",
			missing, timeText(h.records[len(h.records)-1].began))
	}
	if p.until.at.IsZero() {
		all, err = p.newest(ctx)
	} else {
		all, err = p.asOfTime(ctx)
	}
	if err == nil && p.streams != nil {
		all.rights = nil
		all.jobs, err = p.choose(ctx, all.jobs)
	} else if err == nil {
		all.options, err = readClusterOptions(ctx, h.place)
	}
	if err != nil {
		return nil, err
	}
	for _, j := range all.jobs {
		if j.between && j.err == nil {
			j.err = p.findEntries(ctx, j)
		}
		j.needsConsent = p.streams == nil && j.warning != ""
		if j.err == nil {
			j.err = j.trimRepeatedVersions(ctx)
		}
		if j.err == nil && p.streams != nil {
			j.forOldEntries = p.as != "" || p.from != 0
			j.err = p.begin(ctx, j, p.from)
		}
	}
	if all.later != nil {
		consumersAt(p.until.at, all.jobs, all.later)
		doubtAfterRecovery(all.jobs)
	}
	reserveNames(all.jobs)
	return all, p.findTerms(ctx, all)
}

// newest plans to restore the newest record.
func (p *planner) newest(ctx context.Context) (*plan, error) {
	r, err := p.load(ctx, len(p.history.records)-1)
	if err != nil {
		return nil, err
	}
	all := &plan{asOf: r.Began, nodes: r.Nodes, rights: r.Rights}
	for _, s := range r.Streams {
		if !s.Dropped {
			all.jobs = append(all.jobs, p.newJob(s))
		}
	}
	return all, nil
}

var errUnread = errors.New("no backup could read its entries")

func (p *planner) newJob(s stream) *job {
	j := &job{stream: s, as: s.Name, folder: p.folders.of(s.key())}
	if s.Unread {
		j.err = errUnread
	} else if s.Incomplete {
		j.warning = fmt.Sprintf("the backup could not read it beyond entry %d", s.Last.ID)
	}
	return j
}

// choose returns the jobs for --stream. A name refers to the stream that had it at the target's time, or else to the
// last stream that had it before.
func (p *planner) choose(ctx context.Context, present []*job) (jobs []*job, err error) {
	byName := make(map[string]*job, len(present))
	for _, j := range present {
		byName[j.as] = j
	}
	named := make(map[string]*job)
	for _, name := range p.streams {
		j := byName[name]
		if j == nil {
			if j, err = p.search(ctx, name, present); err != nil {
				return nil, err
			}
		}
		if p.until.entry != 0 {
			if j, err = p.asOfEntry(ctx, j); err != nil {
				return nil, err
			}
		}
		if p.until.at.IsZero() {
			named[name] = j
		}
		chosen := *j
		chosen.as = name
		if p.as != "" {
			chosen.as = p.as
		}
		jobs = append(jobs, &chosen)
	}
	p.warnOfNamesakes(ctx, named)
	return jobs, nil
}

// warnOfNamesakes warns if an earlier stream had the same name as a job's stream. An application may have created its
// table again after a DROP, and the user may mean the earlier one. Each job that gets a warning is deleted from the
// map jobs.
func (p *planner) warnOfNamesakes(ctx context.Context, jobs map[string]*job) {
	from := -1
	for _, j := range jobs {
		from = max(from, p.history.at(j.Created))
	}
	for r, err := range p.history.backward(ctx, from) {
		if err != nil || len(jobs) == 0 { // the restore does not need these records
			return
		}
		for _, s := range r.Streams {
			if j := jobs[s.Name]; j != nil && s.key() != j.key() && !r.Began.After(j.Created) {
				p.warnOf(s.Name, fmt.Sprintf("was created at %s. The backup also has an earlier stream of that name, "+
					"which is not restored. For that one, add --as NAME --until %s",
					timeText(j.Created), timeText(j.Created.Add(-time.Microsecond))))
				delete(jobs, s.Name)
			}
		}
	}
}

// search finds a stream by a name that it had at another time.
func (p *planner) search(ctx context.Context, name string, present []*job) (*job, error) {
	found, err := p.lastNamed(ctx, name)
	if err != nil {
		return nil, err
	}
	if found == nil {
		return nil, fmt.Errorf("the backup has no stream %q. It has %s", name, someNames(present))
	}
	if i := slices.IndexFunc(present, func(j *job) bool { return j.key() == found.key() }); i >= 0 {
		return present[i], nil
	}
	j := p.newJob(found.stream)
	if j.err == nil && !p.until.at.IsZero() {
		j.err = cmp.Or(j.cut(ctx, p.until), j.checkExisted(p.until))
	}
	if j.warning == "" && j.Last.ID == found.Last.ID && (p.until.at.IsZero() || p.until.at.After(found.began)) {
		cause := "which no backup has read"
		if p.isDamagedAfter(ctx, found.began) {
			cause = "which cannot be restored, because the record of the next backup is damaged"
		}
		j.warning = fmt.Sprintf("it may have had entries after %d, %s", j.Last.ID, cause)
		if !found.Dropped { // format 1 does not tell when it last read such a stream
			j.warning += ". Rows from after " + timeText(found.began) + " are missing, and their ids will be issued again"
		}
	}
	return j, nil
}

// isDamagedAfter reports whether the record that follows the record at time began is damaged.
func (p *planner) isDamagedAfter(ctx context.Context, began time.Time) bool {
	next := p.history.at(began) + 1
	if next == len(p.history.records) {
		return false
	}
	_, err := p.history.read(ctx, next)
	return errors.Is(err, errDamaged)
}

// checkExisted returns an error if the job is empty only because its stream was created after the target. A stream that
// was itself restored has entries from before its creation.
func (j *job) checkExisted(until target) error {
	if !until.at.IsZero() && j.Created.After(until.at) && j.Last.ID == 0 {
		return fmt.Errorf("--until is before its creation, at %s", timeText(j.Created))
	}
	return nil
}

// lastSeen is a stream in the last record that has it, together with the time of that record.
type lastSeen struct {
	stream
	began time.Time
}

// lastNamed returns the last stream that had a name, in the state of its last record, or nil. It prefers streams that
// were created before the target.
func (p *planner) lastNamed(ctx context.Context, name string) (found *lastSeen, err error) {
	newest := make(map[streamKey]lastSeen) // a stream may have been renamed before it was dropped
	for r, err := range p.history.backward(ctx, len(p.history.records)-1) {
		if err != nil {
			return nil, err
		}
		for _, s := range slices.Backward(r.Streams) {
			if _, seen := newest[s.key()]; !seen {
				newest[s.key()] = lastSeen{s, r.Began}
			}
			if s.Name == name {
				found = new(newest[s.key()])
				if p.until.at.IsZero() || !s.Created.After(p.until.at) {
					return found, nil
				}
			}
		}
	}
	return found, nil
}

// asOfEntry returns the job for an --until that names an entry. It uses the newest record that has that entry.
func (p *planner) asOfEntry(ctx context.Context, j *job) (*job, error) {
	entry, first, last := p.until.entry, streamEnd, replication.EntryID(0)
	for r, err := range p.history.backward(ctx, len(p.history.records)-1) {
		if err != nil {
			return nil, err
		}
		for _, s := range r.Streams {
			if s.key() != j.key() || s.Unread {
				continue
			}
			if s.Base.ID < entry && entry <= s.Last.ID {
				found := &job{stream: s, folder: j.folder}
				found.err = found.cut(ctx, p.until)
				if found.Last.ID < entry {
					found.warning = groupWarning(found.Last.ID + 1)
				}
				return found, nil
			}
			first, last = min(first, s.Base.ID+1), max(last, s.Last.ID)
		}
	}
	switch {
	case entry > last:
		return nil, fmt.Errorf("--until %d: the backup of stream %q ends with entry %d", entry, j.Name, last)
	case entry < first:
		return nil, fmt.Errorf("--until %d: stream %q was trimmed, and begins with entry %d", entry, j.Name, first)
	}
	return nil, fmt.Errorf("--until %d: this entry of stream %q was trimmed before a backup had it", entry, j.Name)
}

func groupWarning(first replication.EntryID) string {
	return fmt.Sprintf("entries from %d on were appended together, and are restored together or not at all", first)
}

var errTrimmed = errors.New("the entries that it had then were trimmed before a backup had them")

// cut moves the end of the job back to a target.
func (j *job) cut(ctx context.Context, until target) error {
	if j.Base.ID > 0 && !until.includes(j.Base) {
		return errTrimmed
	}
	end, err := j.folder.cut(ctx, j.Base, j.Last, until)
	if err == nil {
		j.Last = end
	}
	return err
}

// findTerms sets job.above. Terms are fencing tokens, and clients know a stream by its name, so they may have seen the
// terms of every stream that has had that name. The term that state.RestoredTerm derives from the clock is not enough,
// because the terms of a stream that was restored twice are far above it. Both the name in the backup and the name of
// --as count, because the copy is usually renamed to the original name.
func (p *planner) findTerms(ctx context.Context, all *plan) error {
	byKey, byName := make(map[streamKey]replication.Term), make(map[string]replication.Term)
	unseen := func(j *job) bool { _, seen := byKey[j.key()]; return !seen && j.err == nil }
	defer p.history.expectBackward(len(p.history.records) - 1)()
	for i, name := range slices.Backward(p.history.records) {
		r, err := p.history.read(ctx, i)
		if errors.Is(err, errDamaged) {
			p.warn(err.Error())
			continue
		}
		if err != nil {
			return err
		}
		for _, s := range r.Streams {
			byKey[s.key()], byName[s.Name] = max(byKey[s.key()], s.Term), max(byName[s.Name], s.Term)
		}
		if !name.began.After(all.asOf) && !slices.ContainsFunc(all.jobs, unseen) {
			break
		}
	}
	for _, j := range all.jobs {
		j.above = max(j.Term, byKey[j.key()], byName[j.as], byName[j.Name])
	}
	return nil
}

// someNames lists streams for a message.
func someNames(jobs []*job) string {
	const most = 10
	var names []string
	for _, j := range jobs[:min(len(jobs), most)] {
		names = append(names, strconv.Quote(j.as))
	}
	switch {
	case len(jobs) == 0:
		return "none"
	case len(jobs) > most:
		names = append(names, "…")
	}
	return strings.Join(names, ", ")
}
