package sequencer

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/replication"
)

// versions decides the requests for a stream with a key. Only the sequencer's goroutine uses it.
type versions struct {
	sequencer            *sequencer
	keyField, countField int  // the indexes of the key and the version in a row
	unique               bool // each key has only version 1
	cache                cache

	// These are about the current batch.
	first   replication.EntryID       // the entries below are trimmed
	rows    []parsed                  // of all its jobs
	starts  []int                     // where the rows of each job begin
	unknown map[*latest]*engine.Error // the keys that could not be looked up in the archive
	undo    []change                  // of the current job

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

// change is a change of the cache that may have to be undone.
type change struct {
	of     *latest
	before latest
}

const versionBytes = 8

func newVersions(q *sequencer) *versions {
	v := &versions{sequencer: q, unique: q.desc.Schema.IsUnique(), cache: newCache(q.next - 1)}
	v.keyField, _ = q.desc.Schema.KeyIndex()
	v.countField, _ = q.desc.Schema.VersionIndex()
	return v
}

// parse returns false unless data is a row with a key and a version.
func (v *versions) parse(data []byte) (p parsed, ok bool) {
	p.key, _ = row.Field(data, v.keyField)
	version, rest, _ := row.CutAt(data, v.countField)
	if p.key == nil || len(version) != versionBytes {
		return p, false
	}
	p.given, p.offset = int64(binary.BigEndian.Uint64(version)), len(data)-len(rest)-versionBytes
	return p, p.given >= 0
}

// load parses a batch, and brings all its keys into the cache, with one look-up. After an error v is useless.
func (v *versions) load(ctx context.Context, batch []job) error {
	q := v.sequencer
	v.cache.turn(q.service.cacheShare(), q.claim.Commit(), q.next-1)
	v.first = max(v.first, q.claim.First(q.desc.Config), 1)
	clear(v.rows)
	v.rows, v.starts = v.rows[:0], v.starts[:0]
	var missing [][]byte
	for i := range batch {
		v.starts = append(v.starts, len(v.rows))
		for _, data := range batch[i].Rows {
			p, ok := v.parse(data)
			if ok {
				var known bool
				if p.latest, known = v.cache.get(p.key); !known && v.cache.horizon >= v.first {
					missing = append(missing, p.key)
				}
			}
			v.rows = append(v.rows, p)
		}
	}
	v.unknown = nil
	if len(missing) == 0 {
		return nil
	}
	ctx = archive.FailFast(ctx)
	if err := v.walk(ctx, slices.Clone(missing), v.cache.horizon, v.noteLatest); archive.Failure(err) == nil {
		return err
	}
	return v.loadEach(ctx, missing)
}

func (v *versions) noteLatest(e *replication.Entry, p parsed) (done bool) {
	l, _ := v.cache.get(p.key)
	*l = latest{p.given, e.ID}
	return true
}

// loadEach looks keys up one by one, so that a failure of the archive affects only those whose latest entry is there.
func (v *versions) loadEach(ctx context.Context, keys [][]byte) error {
	v.unknown = make(map[*latest]*engine.Error)
	for _, key := range keys {
		err := v.walk(ctx, [][]byte{key}, v.cache.horizon, v.noteLatest)
		if failed := archive.Failure(err); failed != nil {
			v.unknown[v.cache.remove(key)] = failed
		} else if err != nil {
			return err
		}
	}
	return nil
}

// current returns the version of a key. A key is known while one of its entries is kept.
func (v *versions) current(l *latest) int64 {
	if l.entry < v.first {
		return 0
	}
	return l.version
}

// decide decides job i of the loaded batch. It returns the rows to append, with their versions, and fills in result.
// An error means that it could not decide.
func (v *versions) decide(ctx context.Context, j *job, i int, result *Result) ([][]byte, error) {
	rows := v.rows[v.starts[i]:][:len(j.Rows)]
	if slices.ContainsFunc(rows, func(p parsed) bool { return p.latest == nil }) {
		result.Err = refusal(engine.KindInvalid, "A row has no key, or no valid version.")
		return nil, nil
	}
	for _, p := range rows {
		if failed := v.unknown[p.latest]; failed != nil {
			result.Err = failed
			return nil, nil
		}
	}
	v.undo = v.undo[:0]
	result.Versions = allocate(&v.freeVersions, len(rows), 256)
	accepted, repeated, wrong := v.assign(j, rows, result.Versions)
	if wrong == nil && len(repeated) > 0 {
		var err error
		wrong, result.Unchecked, err = v.compare(archive.FailFast(ctx), j, repeated, accepted)
		if failed := archive.Failure(err); failed != nil {
			v.undoJob()
			*result = Result{}
			result.Err = failed
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		j.DryRun = j.DryRun || (j.MustCompare && result.Unchecked)
		// A unique key identifies its row. After a trim, rows of a true retry may look new.
		if wrong == nil && len(accepted) > 0 && !v.unique && !result.Unchecked {
			wrong = v.partialRetry(rows, repeated)
		}
	}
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
	j *job, rows []parsed, versions []int64,
) (accepted [][]byte, repeated []int, wrong *conflict) {
	accepted = allocate(&v.freeRows, len(rows), 256)[:0]
	for i, p := range rows {
		switch current, mode := v.current(p.latest), j.onConflict(i); {
		case current > 0 && (mode == SkipKnown || v.unique && mode == SkipSame && p.given == 0):
		case current > 0 && v.unique && p.given != 1:
			return nil, nil, &conflict{row: i, kind: engine.KindEntryExists}
		case p.given == 0 || p.given == current+1:
			versions[i] = current + 1
			v.undo = append(v.undo, change{p.latest, *p.latest})
			*p.latest = latest{versions[i], v.sequencer.next + replication.EntryID(len(accepted))}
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
