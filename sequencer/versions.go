package sequencer

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// versions decides the requests for a stream with keys: it assigns versions to rows, and finds conflicts. Each batch
// is first loaded, which brings the latest entries of its key values into the caches. Each job then updates the
// caches row by row, and undoes those updates if it has a conflict or is a dry run. Only the sequencer's goroutine
// uses versions.
type versions struct {
	sequencer *sequencer
	keys      []*key // only keys[0] can have versions above 1, or rows that give a version
	fetcher   *fetcher

	caches caches

	rows []parsed // the parsed keys of all jobs of the current batch
	undo []change // the changes that the current job has made to the caches

	// The copies that small requests need are cut from shared blocks of memory. A block must contain no pointers, or
	// it would keep the rows of earlier requests from being collected.
	freeBytes    []byte
	freeVersions []int64
}

// change is a change of the cache that may have to be undone.
type change struct {
	of     *latest
	before latest
}

// newVersions returns nil if the stream has no keys.
func newVersions(q *sequencer) *versions {
	list := newKeys(q)
	if list == nil {
		return nil
	}
	return &versions{sequencer: q, keys: list, fetcher: newFetcher(q), caches: caches{sequencer: q, keys: list}}
}

func (v *versions) close() {
	v.fetcher.close()
	v.caches.close()
}

// load parses a batch, and brings all its key values into the caches, usually with one look-up for each key. A value
// whose look-up needs the archive stays unknown. After an error, v must not be used again.
func (v *versions) load(ctx context.Context, batch []job) error {
	q := v.sequencer
	values := v.caches.beginBatch(ctx, batch)
	v.rows, v.undo = slices.Grow(spareParsed.take(), values), spareChanges.take()
	stream, _ := q.service.cfg.Catalog.Snapshot().StreamByID(q.stream)
	first := q.claim.First(q.desc.Config)
	if first > v.keys[0].first {
		if err := q.confirmTrim(ctx, first); err != nil {
			return err
		}
	}
	for _, k := range v.keys {
		k.first, k.lost = max(k.first, first, 1), stream.Lost()
	}
	for i := range batch {
		start := len(v.rows)
		for _, data := range batch[i].Rows {
			for _, k := range v.keys {
				v.rows = append(v.rows, k.load(data))
			}
		}
		batch[i].parsed = v.rows[start:]
	}
	for _, k := range v.keys {
		complete, err := k.lookUp(ctx, v.rows)
		for i := 0; !complete && len(batch) > 1 && i < len(batch) && err == nil; i++ { // some jobs may have only new values
			_, err = k.lookUp(ctx, batch[i].parsed)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// unload ends a batch.
func (v *versions) unload() {
	spareParsed.put(v.rows)
	spareChanges.put(v.undo)
	v.rows, v.undo = nil, nil
	v.caches.endBatch()
}

// decide decides a loaded job. It returns the rows to append, with their versions, and fills in result.
// An error means that it could not decide.
func (v *versions) decide(ctx context.Context, j *job, result *Result) ([][]byte, error) {
	if slices.ContainsFunc(j.parsed, parsed.isMalformed) {
		result.Err = refusal(engine.KindInvalid, "A row has no key, or no valid version.")
		return nil, nil
	}
	if slices.ContainsFunc(j.parsed, parsed.isUnknown) {
		return nil, errAside
	}
	if j.NeedsHistories && v.keys[0].first > 1 {
		result.Unchecked = true
		return nil, nil
	}
	v.undo = slices.Grow(v.undo[:0], len(j.parsed))
	result.Versions = allocate(&v.freeVersions, len(j.Rows), 256)
	accepted, repeated, wrong := v.assign(j, result)
	if wrong == nil && len(repeated) > 0 {
		var err error
		wrong, result.Unchecked, err = v.compare(ctx, j, repeated, accepted)
		if err != nil {
			v.undoJob()
			return nil, err
		}
		j.DryRun = j.DryRun || (j.MustCompare && result.Unchecked)
		// Reject a partial retry, with two exceptions. First, a unique key identifies its row, so a repeated row is
		// then a true retry. Second, after a trim some rows of a true retry may look new.
		if wrong == nil && len(accepted) > 0 && !v.keys[0].unique && !result.Unchecked {
			wrong = v.partialRetry(j, repeated)
		}
	}
	if wrong != nil || j.DryRun {
		v.undoJob()
	}
	if wrong != nil {
		*result = Result{}
		result.Err = wrong.explain(j)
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
	key     int // an index of versions.keys
	kind    engine.Kind
	differs bool
	partial bool
}

// explain returns the error of a job whose changes have been undone.
func (c *conflict) explain(j *job) error {
	p := j.keysOf(c.row)[c.key]
	cause := &VersionError{Row: c.row, Key: p.key, Given: p.given, Current: p.of.current(p.latest), Differs: c.differs, Partial: c.partial}
	if p.of.further != nil {
		cause.Further = p.of.further.Number
	}
	return &engine.Error{Op: "append", Kind: c.kind, Err: cause}
}

// partialRetry returns a conflict if a job has new rows, and also repeats a row of an earlier job. Groups are atomic,
// so such a job is not a retry, and its repeated row only happens to equal the stored one: two transfers from one
// account may have equal debits. A retried batch that has grown since its first attempt looks the same, so the
// stream's owner can turn this check off with retries = 'row'.
func (v *versions) partialRetry(j *job, repeated []int) *conflict {
	if q := v.sequencer; q.service.cfg.Catalog.Snapshot().RetriesByRow(q.stream) {
		return nil
	}
	before := make(map[*latest]int64) // the versions of the keys that the job has changed
	for _, c := range slices.Backward(v.undo) {
		before[c.of] = v.keys[0].current(&c.before)
	}
	for _, i := range repeated {
		p := j.keysOf(i)[0]
		if version, changed := before[p.latest]; !changed || p.given <= version {
			return &conflict{row: i, kind: engine.KindEntryExists, partial: true}
		}
	}
	return nil
}

// assign gives the rows of a job their versions, and records those in the caches. repeated lists the rows whose
// versions already exist. The caller must compare them with their entries, since they are skipped only if the data
// are equal.
func (v *versions) assign(j *job, result *Result) (accepted [][]byte, repeated []int, wrong *conflict) {
	accepted = make([][]byte, 0, len(j.Rows))
	for i, data := range j.Rows {
		keys, mode := j.keysOf(i), j.onConflict(i)
		if isSkipped(keys, mode) {
			continue
		}
		if first := keys[0]; mode == SkipSame && first.given != 0 && first.given <= first.of.current(first.latest) {
			repeated = append(repeated, i)
			continue
		}
		entry := v.sequencer.next + replication.EntryID(len(accepted))
		result.Versions[i] = 1
		for n, p := range keys {
			if p.latest == nil {
				continue
			}
			version, refused := p.nextVersion(mode)
			if version == 0 {
				return nil, nil, &conflict{row: i, key: n, kind: refused}
			}
			v.undo = append(v.undo, change{p.latest, *p.latest})
			*p.latest = latest{version: version, entry: entry}
			if p.of.further == nil {
				result.Versions[i], data = version, v.withVersion(data, p.offset, version)
			}
		}
		accepted = append(accepted, data)
	}
	return accepted, repeated, nil
}

// isSkipped reports whether a row is skipped without a comparison, because one of its keys exists. With SkipSame, a
// row that gives its version is never skipped here: the client wants to know whether the row is a retry, and a
// conflict with another row's further key must not be mistaken for one.
func isSkipped(keys []parsed, mode OnConflict) bool {
	anyKey := mode == SkipSame && keys[0].given == 0
	for _, p := range keys {
		if (mode == p.of.target || (anyKey && p.of.unique)) && !p.of.isTrial && p.of.current(p.latest) > 0 {
			return true
		}
	}
	return false
}

// nextVersion returns the version that a row gets in one of its keys, or else 0 and the reason.
func (p parsed) nextVersion(mode OnConflict) (version int64, refused engine.Kind) {
	current, next := p.of.current(p.latest), p.of.highest(p.latest)+1
	if p.of.unique || mode == SkipKnown { // the row is meant for a new value
		next = current + 1
	}
	switch {
	case current > 0 && p.of.unique, p.given != 0 && p.given <= current:
		return 0, engine.KindEntryExists
	case p.given > next:
		return 0, engine.KindHole
	}
	return cmp.Or(p.given, next), 0
}

// withVersion returns a copy of a row with its version filled in. The request keeps the original, because it goes to
// another sequencer if the engine refuses this append.
func (v *versions) withVersion(data []byte, offset int, version int64) []byte {
	out := allocate(&v.freeBytes, len(data), 16<<10)
	copy(out, data)
	binary.BigEndian.PutUint64(out[offset:], uint64(version))
	return out
}

// allocate returns n zero items. If n is small, it takes the items from free, which it refills with a new block when
// necessary.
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
