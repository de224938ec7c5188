package sequencer

import (
	"context"
	"encoding/binary"
	"errors"
	"iter"
	"slices"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/keys"
)

// key is a sequencer's state for one key of the stream: either the stream's own key, or a further key. A further key
// is an additional unique key of a table. It has no version column, so each of its values occurs at most once.
type key struct {
	log
	unique bool       // each value has only version 1
	target OnConflict // the OnConflict value that refers to this key
	cache  cache

	isTrial bool // the key is not committed yet, so it skips no row: see isTrialConflict

	// Each value of a further key is assembled in scratch, and then copied into a block of memory that many values
	// share.
	scratch   [64]byte
	freeBytes []byte
}

// newKeys returns the keys of the stream, according to the sequencer's present columns. The stream's own key comes
// first.
func newKeys(q *sequencer) (list []*key) {
	add := func(l log, unique bool, target OnConflict) {
		list = append(list, &key{log: l, unique: unique, target: target, cache: newCache(q.next - 1)})
	}
	if field, keyed := q.columns.KeyIndex(); keyed {
		add(log{sequencer: q, keyField: field, countField: q.columns.Version - 1}, q.columns.IsUnique(), SkipKnown)
	}
	for _, further := range enforcedOf(q.columns) {
		add(log{sequencer: q, further: further}, true, SkipFurther(further.Number))
		list[len(list)-1].isTrial = q.mark.IsTrialKey(further.Number)
	}
	return list
}

// enforcedOf returns the further keys that the sequencer enforces. It omits the keys whose indexes are still being
// built, because each look-up of such a key would scan the table.
func enforcedOf(columns *state.Schema) []*keys.Further {
	return slices.DeleteFunc(keys.FurtherOf(columns), func(f *keys.Further) bool { return f.Building })
}

func haveSameKeys(a, b *state.Schema) bool {
	isSame := func(x, y *keys.Further) bool { return x.Number == y.Number && x.Fingerprint == y.Fingerprint }
	return a == b || slices.EqualFunc(enforcedOf(a), enforcedOf(b), isSame)
}

// parsed is what the sequencer needs to know of one key of a row.
type parsed struct {
	of     *key
	key    []byte
	given  int64   // the version that the row asks for; 0 for the next one
	offset int     // the offset of the version in the row
	latest *latest // the cache's record for the value; nil if the row has no value
}

func (p parsed) isUnknown() bool   { return p.latest != nil && p.latest.unknown }
func (p parsed) isMalformed() bool { return p.latest == nil && p.of.further == nil }

// keysOf returns the parsed keys of one row, with one element for each key of the stream.
func (j *job) keysOf(row int) []parsed {
	n := len(j.parsed) / len(j.Rows)
	return j.parsed[row*n : (row+1)*n]
}

// values yields the non-null key values of all rows, each with the index of its row.
func (j *job) values() iter.Seq2[int, parsed] {
	return func(yield func(int, parsed) bool) {
		for i := range j.Rows {
			for _, p := range j.keysOf(i) {
				if p.latest != nil && !yield(i, p) {
					return
				}
			}
		}
	}
}

const versionBytes = 8

// parse extracts the key of a row. It returns false if the row has no value for the key, or if the key is the stream's
// own and the row has no valid version.
func (l *log) parse(data []byte) (p parsed, ok bool) { return l.parseWith(data, nil) }

// parseWith is like parse, but may assemble the value of a further key in scratch.
func (l *log) parseWith(data, scratch []byte) (p parsed, ok bool) {
	if l.further != nil {
		p.key = l.further.Value(data, scratch)
		return p, p.key != nil
	}
	p.key, _ = row.Field(data, l.keyField)
	version, rest, _ := row.CutAt(data, l.countField)
	if p.key == nil || len(version) != versionBytes {
		return p, false
	}
	p.given, p.offset = int64(binary.BigEndian.Uint64(version)), len(data)-len(rest)-versionBytes
	return p, p.given >= 0
}

// load parses a row, and gives its value a record in the cache.
func (k *key) load(data []byte) parsed {
	p, ok := k.parseWith(data, k.scratch[:])
	p.of = k
	if ok && k.further != nil {
		p.key = append(allocate(&k.freeBytes, len(p.key), 1<<10)[:0], p.key...)
	}
	if ok {
		var known bool
		if p.latest, known = k.cache.get(p.key); !known {
			p.latest.unknown = k.cache.horizon >= k.first
		}
	}
	return p
}

// keepAside keeps the values of the jobs that are aside in the cache. The jobs point to these records. If the cache
// made a second record for the same value, both records would issue the same versions.
func (k *key) keepAside() {
	for _, j := range k.sequencer.aside.jobs {
		for _, p := range j.values() {
			if p.of == k {
				k.cache.keep(p.key, p.latest)
			}
		}
	}
}

func (k *key) unknownValues(rows []parsed) (list [][]byte) {
	for _, p := range rows {
		if p.of == k && p.isUnknown() {
			list = append(list, p.key)
		}
	}
	return list
}

// lookUp looks up the key values of rows that are not in the cache. It does not read the archive: complete is false
// if a look-up would need it.
func (k *key) lookUp(ctx context.Context, rows []parsed) (complete bool, err error) {
	list := k.unknownValues(rows)
	if list == nil {
		return true, nil
	}
	found, err := k.findLatest(archive.WithoutStore(ctx), list, k.cache.horizon, k.walk)
	k.learn(rows, found, err == nil)
	if errors.Is(err, archive.ErrNeedsStore) {
		return false, nil
	}
	return true, err
}

// learn copies the results of a look-up into the cache's records for rows. If the look-up was complete, a value that
// it has not found is new.
func (k *key) learn(rows []parsed, found map[string]latest, complete bool) {
	for _, p := range rows {
		if l, ok := found[string(p.key)]; p.of == k && p.isUnknown() && (ok || complete) {
			*p.latest = l
		}
	}
}

// current returns the version of a value. It is 0 if all entries of the value are trimmed, or if the value is null.
func (k *key) current(l *latest) int64 {
	if l == nil || l.entry < k.first {
		return 0
	}
	return l.version
}
