package sequencer

import (
	"context"
	"errors"
	"slices"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/replication"
)

// log reads the committed entries of a stream by one of its keys. Any goroutine may use a copy of it.
type log struct {
	sequencer            *sequencer
	keyField, countField int                 // the indexes of the key and the version in a row
	further              *keys.Further       // an additional unique key; if not nil, it replaces keyField and countField
	first                replication.EntryID // the entries below are trimmed
	lost                 state.LostRanges
}

// request returns the keys.Request that looks up the given values of this key.
func (l *log) request(read engine.ReadRequest, list [][]byte) keys.Request {
	read.Stream, read.Config = l.sequencer.stream, l.sequencer.desc.Config
	return keys.Request{ReadRequest: read, Column: l.keyField, Further: l.further, Keys: list}
}

// visitor receives an entry of a key, and returns true if it needs no older entry of that key.
type visitor func(*replication.Entry, parsed) (done bool)

// walk visits the entries that have one of the key values in list. It begins at the entry given by the parameter from,
// which must be committed, and moves towards older entries. It stops visiting a value once visit returns true for it.
// It skips the lost entries that an operator has abandoned (lost.go). The index only saves time: where the index is
// missing or damaged, package keys scans the log.
func (l *log) walk(ctx context.Context, list [][]byte, from replication.EntryID, visit visitor) error {
	if len(list) == 0 || from < l.first {
		return nil
	}
	q, wanted := l.sequencer, make(map[string]bool, len(list))
	for _, key := range list {
		wanted[string(key)] = true
	}
	if _, err := q.service.cfg.Engine.WaitCommit(ctx, q.stream, q.desc.Config, from-1); err != nil {
		return err
	}
	for _, run := range slices.Backward(l.lost.Runs(l.first, from)) {
		if err := l.walkRun(ctx, slices.Clone(list), wanted, run, visit); err != nil {
			return err
		}
	}
	return nil
}

// walkRun is like walk, for a range without abandoned entries. It removes a key from wanted once visit has returned
// true for that key.
func (l *log) walkRun(ctx context.Context, list [][]byte, wanted map[string]bool, run state.Run, visit visitor) error {
	for q, from := l.sequencer, run.Last; len(wanted) > 0 && from >= run.First; {
		list = slices.DeleteFunc(list, func(key []byte) bool { return !wanted[string(key)] })
		read := l.request(engine.ReadRequest{To: from, Descending: true, Few: len(list)}, list)
		scan := q.service.cfg.Keys.ReadWithin(read, engine.Bounds{First: run.First, Commit: from})
		// A key that needs no more visits may have a million older entries. Once skipping such entries has cost more
		// than a new search would, the search begins again with only the keys that are still wanted.
		for needless := 0; len(wanted) > 0 && needless <= len(wanted); {
			if !scan.Next(ctx) {
				_ = scan.Close() // closing a read-only scan cannot lose anything
				return q.unlessTrimmed(ctx, scan.Err())
			}
			e := scan.Entry()
			from = e.ID - 1
			if p, _ := l.parse(e.Data); !wanted[string(p.key)] {
				needless++
			} else if visit(e, p) {
				delete(wanted, string(p.key))
			}
		}
		_ = scan.Close()
	}
	return nil
}

// walkFar is walk for many keys in the archive, where each new search would wait for the store. It fetches the newest
// archived entries of all keys at once. If visit is not done with a key after that, the ordinary walk continues, and
// passes the same entry to visit again.
func (l *log) walkFar(ctx context.Context, list [][]byte, from replication.EntryID, visit visitor) error {
	q, done := l.sequencer, make(map[string]bool)
	rest := func() [][]byte {
		return slices.DeleteFunc(slices.Clone(list), func(key []byte) bool { return done[string(key)] })
	}
	note := func(e *replication.Entry, p parsed) bool {
		done[string(p.key)] = visit(e, p)
		return done[string(p.key)]
	}
	err := l.walk(archive.WithoutStore(ctx), rest(), from, note)
	if !errors.Is(err, archive.ErrNeedsStore) {
		return err
	}
	from = asError(err).Entry
	read := l.request(engine.ReadRequest{}, rest())
	scan := q.service.cfg.Keys.ReadNewest(ctx, read, engine.Bounds{First: l.first, Commit: from})
	defer scan.Close()
	for scan.Next(ctx) {
		p, _ := l.parse(scan.Entry().Data)
		note(scan.Entry(), p)
	}
	if err := q.unlessTrimmed(ctx, scan.Err()); err != nil {
		return err
	}
	return l.walk(ctx, rest(), from, visit)
}

// walker is the type of the methods walk and walkFar.
type walker func(context.Context, [][]byte, replication.EntryID, visitor) error

// findLatest returns the latest entry of each key value in list. It searches towards older entries, beginning at the
// committed entry that the parameter from names. After an error it also returns what it has found so far.
func (l *log) findLatest(ctx context.Context, list [][]byte, from replication.EntryID, walk walker) (map[string]latest, error) {
	found := make(map[string]latest)
	err := walk(ctx, list, from, func(e *replication.Entry, p parsed) (done bool) {
		found[string(p.key)] = latest{version: max(p.given, 1), entry: e.ID}
		return true
	})
	if l.lost == nil {
		return found, err
	}
	for _, key := range list {
		if _, ok := found[string(key)]; !ok && err == nil {
			found[string(key)] = latest{}
		}
	}
	l.addLost(ctx, found, from)
	return found, err
}

// comparison finds out whether rows are the same as the entries with their keys and versions.
type comparison struct {
	job      Request
	repeated []int // the indexes of the rows to compare
	schema   *state.Schema
	rows     map[keyVersion][]int // the rows that are still to be compared
	ahead    map[string][]int64   // the versions of each key that no walk has passed yet, ascending
	wrong    *conflict
}

type keyVersion struct {
	key     string
	version int64
}

// with compares data, which has the key and version of p, with the job's rows that have the same key and version.
func (c *comparison) with(data []byte, p parsed) {
	at := keyVersion{string(p.key), p.given}
	for _, i := range c.rows[at] {
		if !c.schema.Repeats(data, c.job.Rows[i], c.job.given(i)) && (c.wrong == nil || i < c.wrong.row) {
			c.wrong = &conflict{row: i, kind: engine.KindEntryExists, differs: true}
		}
	}
	delete(c.rows, at)
}

// visit compares one entry during a walk from the newer to the older versions of a key. It ends the walk for that key
// if no older version is wanted, or the next wanted version is too far away (see compareFar).
func (c *comparison) visit(e *replication.Entry, p parsed) (done bool) {
	c.with(e.Data, p)
	ahead := c.ahead[string(p.key)]
	n, _ := slices.BinarySearch(ahead, p.given)
	c.ahead[string(p.key)] = ahead[:n]
	return n == 0 || p.given-ahead[n-1] > keys.Near
}

// compareFar compares the versions of a key that are far below its latest one. It seeks to each group of nearby
// versions, instead of walking down to it.
func (l *log) compareFar(ctx context.Context, c *comparison, key []byte, from replication.EntryID) error {
	q := l.sequencer
	h := keys.History{Stream: q.stream, Config: q.desc.Config, Key: key, KeyColumn: l.keyField, VersionColumn: l.countField}
	for ahead := c.ahead[string(key)]; len(ahead) > 0; ahead = c.ahead[string(key)] {
		at, err := q.service.cfg.Keys.Seek(ctx, h, ahead[len(ahead)-1], engine.Bounds{First: l.first, Commit: from})
		if err == nil {
			err = l.walk(ctx, [][]byte{key}, at.Through, c.visit)
		}
		if err != nil || len(c.ahead[string(key)]) == len(ahead) { // the remaining versions are trimmed
			return err
		}
	}
	return nil
}

// compare checks the repeated rows of a job, which are those whose key and version already exist. Each must equal the
// existing row, which is in the log or among the job's own accepted rows. unchecked is true if an entry could not be
// compared because it was trimmed or abandoned.
//
// While an ALTER is under way, a sender may already use a default that this node has not heard of. So if a row
// differs, and some sender has a newer catalog, compare refreshes the catalog and compares again.
func (v *versions) compare(
	ctx context.Context, j *job, repeated []int, accepted [][]byte,
) (wrong *conflict, unchecked bool, err error) {
	q := v.sequencer
	known := q.service.cfg.Catalog.Snapshot()
	wrong, unchecked, err = v.compareBy(ctx, known, j, repeated, accepted)
	if wrong == nil || err != nil || known.Version() >= q.sendersVersion {
		return wrong, unchecked, err
	}
	bounded, cancel := context.WithTimeout(ctx, q.service.quorumTimeout())
	defer cancel()
	if err := q.refresh(bounded); err != nil {
		return nil, false, err
	}
	q.sendersVersion = 0 // a recovered catalog may never reach the senders' version
	return v.compareBy(ctx, q.service.cfg.Catalog.Snapshot(), j, repeated, accepted)
}

func (v *versions) compareBy(
	ctx context.Context, known *state.Snapshot, j *job, repeated []int, accepted [][]byte,
) (wrong *conflict, unchecked bool, err error) {
	q := v.sequencer
	stream, exists := known.StreamByID(q.stream)
	if !exists {
		return nil, false, refusal(engine.KindNoStream, "")
	}
	if d := j.delay; d != nil {
		if c := d.compared; c != nil && c.schema.Equal(stream.Schema) && slices.Equal(c.repeated, repeated) {
			// The job has been set aside since that comparison, and later requests with its keys have had to wait
			// (S11). So the result still holds.
			return c.wrong, len(c.rows) > 0, nil
		}
		if d.fetching || d.failure != nil {
			return nil, false, errAside
		}
	}
	c := &comparison{job: j.Request, repeated: repeated, schema: stream.Schema, rows: make(map[keyVersion][]int), ahead: make(map[string][]int64)}
	var list [][]byte
	var from replication.EntryID
	for _, i := range repeated {
		p := j.keysOf(i)[0]
		at := keyVersion{string(p.key), p.given}
		c.rows[at] = append(c.rows[at], i)
		if c.ahead[at.key] == nil {
			list = append(list, p.key)
		}
		c.ahead[at.key] = append(c.ahead[at.key], p.given)
		from = max(from, min(p.latest.entry, q.next-1))
	}
	for _, ahead := range c.ahead {
		slices.Sort(ahead)
	}
	for _, data := range accepted {
		p, _ := v.keys[0].parse(data)
		c.with(data, p)
	}
	if from > q.claim.Commit() { // a read finds only what is committed
		if err := q.flight.await(ctx); err != nil {
			return nil, false, err
		}
		if err := q.flight.err(); err != nil {
			return nil, false, err
		}
	}
	log := v.keys[0].log
	if err := log.compareAll(archive.WithoutStore(ctx), c, list, from, log.walk); !errors.Is(err, archive.ErrNeedsStore) {
		return c.wrong, len(c.rows) > 0, err
	}
	d := j.delayed()
	v.fetcher.start(j, func(ctx context.Context) error { return log.compareAll(ctx, c, list, from, log.walkFar) }, func(complete bool) {
		if complete {
			d.compared = c
		}
	})
	return nil, false, errAside
}

// compareAll compares the rows that have the keys in list with the entries of the log, up to the entry that the
// parameter from names. It can continue a comparison that an error has interrupted.
func (l *log) compareAll(ctx context.Context, c *comparison, list [][]byte, from replication.EntryID, walk walker) error {
	err := walk(ctx, list, from, c.visit)
	for i := 0; i < len(list) && err == nil; i++ {
		err = l.compareFar(ctx, c, list[i], from)
	}
	return err
}
