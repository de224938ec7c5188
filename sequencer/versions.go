package sequencer

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/replication"
)

// versions decides the requests for a stream with a key. Only the sequencer's goroutine uses it.
type versions struct {
	log
	unique  bool // each key has only version 1
	cache   cache
	fetcher *fetcher

	rows []parsed // of all jobs of the current batch
	undo []change // of the current job

	// Small requests share blocks of memory.
	freeBytes    []byte
	freeRows     [][]byte
	freeVersions []int64
}

// parsed is what the sequencer needs to know of a row.
type parsed struct {
	key    []byte
	given  int64   // its version; 0 if it takes the next one
	offset int     // of the version in the row
	latest *latest // of its key; nil if the row is malformed
}

func (p parsed) isUnknown() bool { return p.latest != nil && p.latest.unknown }

func unknownKeys(rows []parsed) (list [][]byte) {
	for _, p := range rows {
		if p.isUnknown() {
			list = append(list, p.key)
		}
	}
	return list
}

// change is a change of the cache that may have to be undone.
type change struct {
	of     *latest
	before latest
}

const versionBytes = 8

func newVersions(q *sequencer) *versions {
	v := &versions{log: log{sequencer: q}, fetcher: newFetcher(q), unique: q.desc.Schema.IsUnique(), cache: newCache(q.next - 1)}
	v.keyField, _ = q.desc.Schema.KeyIndex()
	v.countField, _ = q.desc.Schema.VersionIndex()
	return v
}

// parse returns false unless data is a row with a key and a version.
func (l *log) parse(data []byte) (p parsed, ok bool) {
	p.key, _ = row.Field(data, l.keyField)
	version, rest, _ := row.CutAt(data, l.countField)
	if p.key == nil || len(version) != versionBytes {
		return p, false
	}
	p.given, p.offset = int64(binary.BigEndian.Uint64(version)), len(data)-len(rest)-versionBytes
	return p, p.given >= 0
}

// load parses a batch, and brings all its keys into the cache, usually with one look-up. Those that need the archive stay
// unknown. After an error v is useless.
func (v *versions) load(ctx context.Context, batch []job) error {
	q := v.sequencer
	if v.cache.turn(q.service.cacheShare(), q.claim.Commit(), q.next-1) {
		v.keepAside()
	}
	v.first = max(v.first, q.claim.First(q.desc.Config), 1)
	stream, _ := q.service.cfg.Catalog.Snapshot().StreamByID(q.stream)
	v.lost = stream.Lost()
	for i := range batch {
		start := len(v.rows)
		for _, data := range batch[i].Rows {
			p, ok := v.parse(data)
			if ok {
				var known bool
				if p.latest, known = v.cache.get(p.key); !known {
					p.latest.unknown = v.cache.horizon >= v.first
				}
			}
			v.rows = append(v.rows, p)
		}
		batch[i].parsed = v.rows[start:]
	}
	complete, err := v.lookUp(ctx, v.rows)
	for i := 0; !complete && len(batch) > 1 && i < len(batch) && err == nil; i++ { // some jobs may have only new keys
		_, err = v.lookUp(ctx, batch[i].parsed)
	}
	return err
}

// unload ends a batch. Its parsed keys would keep all its rows in memory until the next one.
func (v *versions) unload() {
	clear(v.rows)
	v.rows = v.rows[:0]
}

// keepAside keeps the keys of the jobs that are aside in the cache. A second record would count the same versions again.
func (v *versions) keepAside() {
	for _, j := range v.sequencer.aside.jobs {
		for _, p := range j.parsed {
			if p.latest != nil {
				v.cache.keep(p.key, p.latest)
			}
		}
	}
}

// lookUp finds the unknown keys of some rows, until it needs the archive.
func (v *versions) lookUp(ctx context.Context, rows []parsed) (complete bool, err error) {
	list := unknownKeys(rows)
	if list == nil {
		return true, nil
	}
	found, err := v.findLatest(archive.WithoutStore(ctx), list, v.cache.horizon, v.walk)
	learn(rows, found, err == nil)
	if errors.Is(err, archive.ErrNeedsStore) {
		return false, nil
	}
	return true, err
}

// learn fills in the unknown keys of some rows. If the search was complete, those that it has not found are new.
func learn(rows []parsed, found map[string]latest, complete bool) {
	for _, p := range rows {
		if l, ok := found[string(p.key)]; p.isUnknown() && (ok || complete) {
			*p.latest = l
		}
	}
}

// current returns the version of a key. A key is known while one of its entries is kept.
func (v *versions) current(l *latest) int64 {
	if l.entry < v.first {
		return 0
	}
	return l.version
}

// decide decides a loaded job. It returns the rows to append, with their versions, and fills in result.
// An error means that it could not decide.
func (v *versions) decide(ctx context.Context, j *job, result *Result) ([][]byte, error) {
	rows := j.parsed
	if slices.ContainsFunc(rows, func(p parsed) bool { return p.latest == nil }) {
		result.Err = refusal(engine.KindInvalid, "A row has no key, or no valid version.")
		return nil, nil
	}
	if slices.ContainsFunc(rows, parsed.isUnknown) {
		return nil, errAside
	}
	v.undo = v.undo[:0]
	result.Versions = allocate(&v.freeVersions, len(rows), 256)
	accepted, repeated, wrong := v.assign(j, rows, result)
	if wrong == nil && len(repeated) > 0 {
		var err error
		wrong, result.Unchecked, err = v.compare(ctx, j, repeated, accepted)
		if err != nil {
			v.undoJob()
			return nil, err
		}
		j.DryRun = j.DryRun || (j.MustCompare && result.Unchecked)
		// A unique key identifies its row. After a trim, rows of a true retry may look new.
		if wrong == nil && len(accepted) > 0 && !v.unique && !result.Unchecked {
			wrong = v.partialRetry(rows, repeated)
		}
	}
	j.DryRun = j.DryRun || (j.MustCompare && result.Doubtful)
	if wrong != nil || j.DryRun {
		v.undoJob()
	}
	if wrong != nil {
		p := rows[wrong.row]
		*result = Result{}
		result.Err = &engine.Error{Op: "append", Kind: wrong.kind, Err: &VersionError{
			Row: wrong.row, Key: p.key, Given: p.given, Current: v.current(p.latest),
			Differs: wrong.differs, Partial: wrong.partial,
		}}
		return nil, nil
	}
	return accepted, nil
}

func (v *versions) undoJob() {
	for _, c := range slices.Backward(v.undo) {
		*c.of = c.before
	}
}

// conflict is the reason why a request appends nothing.
type conflict struct {
	row     int
	kind    engine.Kind
	differs bool
	partial bool
}

// partialRetry returns a conflict if a job with new rows repeats one of an earlier job. Groups are atomic, so the job
// is no retry, and the row only looks like its own: two transfers from one account may have equal debits. A batch that
// has grown since its first attempt looks the same, so the owner of the stream can allow both.
func (v *versions) partialRetry(rows []parsed, repeated []int) *conflict {
	if q := v.sequencer; q.service.cfg.Catalog.Snapshot().RetriesByRow(q.stream) {
		return nil
	}
	before := make(map[*latest]int64) // the versions of the keys that the job has changed
	for _, c := range slices.Backward(v.undo) {
		before[c.of] = v.current(&c.before)
	}
	for _, i := range repeated {
		if version, changed := before[rows[i].latest]; !changed || rows[i].given <= version {
			return &conflict{row: i, kind: engine.KindEntryExists, partial: true}
		}
	}
	return nil
}

// assign gives the rows of a job their versions, in the cache too. repeated lists the rows that are skipped only if
// their entries have the same data.
func (v *versions) assign(
	j *job, rows []parsed, result *Result,
) (accepted [][]byte, repeated []int, wrong *conflict) {
	versions := result.Versions
	accepted = allocate(&v.freeRows, len(rows), 256)[:0]
	for i, p := range rows {
		current, highest, mode := v.current(p.latest), v.highest(p.latest), j.onConflict(i)
		next := highest + 1
		if v.unique || mode == SkipKnown { // the row is meant for a new key
			next = current + 1
		}
		switch {
		case current > 0 && (mode == SkipKnown || v.unique && mode == SkipSame && p.given == 0):
			result.Doubtful = result.Doubtful || p.latest.unseen
		case current > 0 && v.unique && p.given != 1:
			return nil, nil, &conflict{row: i, kind: engine.KindEntryExists}
		case p.given == 0 || (current < p.given && p.given <= next):
			versions[i] = cmp.Or(p.given, next)
			result.Doubtful = result.Doubtful || versions[i] <= highest
			v.undo = append(v.undo, change{p.latest, *p.latest})
			*p.latest = latest{version: versions[i], entry: v.sequencer.next + replication.EntryID(len(accepted))}
			// The request keeps its row: it goes to another sequencer if the engine refuses this append.
			data := allocate(&v.freeBytes, len(j.Rows[i]), 16<<10)
			copy(data, j.Rows[i])
			binary.BigEndian.PutUint64(data[p.offset:], uint64(versions[i]))
			accepted = append(accepted, data)
		case p.given > current:
			return nil, nil, &conflict{row: i, kind: engine.KindHole}
		case mode == SkipSame:
			repeated = append(repeated, i)
		default:
			return nil, nil, &conflict{row: i, kind: engine.KindEntryExists}
		}
	}
	return accepted, repeated, nil
}

// allocate returns n zero items. It cuts few of them from free, which it replaces by a new block when necessary.
func allocate[T any](free *[]T, n, block int) []T {
	if n > block/4 {
		return make([]T, n)
	}
	if n > len(*free) {
		*free = make([]T, block)
	}
	items := (*free)[:n:n]
	*free = (*free)[n:]
	return items
}
