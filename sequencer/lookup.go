package sequencer

import (
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/replication"
)

// walk visits the entries of some keys from a committed entry downwards, each key until visit is done with it. The
// index only saves time: where it is missing or damaged, package keys scans.
func (v *versions) walk(
	ctx context.Context, list [][]byte, from replication.EntryID, visit func(*replication.Entry, parsed) (done bool),
) error {
	if len(list) == 0 || from < v.first {
		return nil
	}
	q, wanted := v.sequencer, make(map[string]bool, len(list))
	for _, key := range list {
		wanted[string(key)] = true
	}
	if _, err := q.service.cfg.Engine.WaitCommit(ctx, q.stream, q.desc.Config, from-1); err != nil {
		return err
	}
	for len(wanted) > 0 && from >= v.first {
		list = slices.DeleteFunc(list, func(key []byte) bool { return !wanted[string(key)] })
		read := engine.ReadRequest{Stream: q.stream, Config: q.desc.Config, To: from, Descending: true, Few: len(list)}
		scan := q.service.cfg.Keys.ReadWithin(keys.Request{ReadRequest: read, Column: v.keyField, Keys: list},
			engine.Bounds{First: v.first, Commit: from})
		// A key that is done may have a million older entries. Once they cost more than a new search, it is left out.
		for needless := 0; len(wanted) > 0 && needless <= len(wanted); {
			if !scan.Next(ctx) {
				_ = scan.Close() // it has only read
				return scan.Err()
			}
			e := scan.Entry()
			from = e.ID - 1
			if p, _ := v.parse(e.Data); !wanted[string(p.key)] {
				needless++
			} else if visit(e, p) {
				delete(wanted, string(p.key))
			}
		}
		_ = scan.Close()
	}
	return nil
}

// comparison finds out whether rows are the same as the entries with their keys and versions.
type comparison struct {
	job    *job
	schema *state.Schema
	rows   map[keyVersion][]int // those that are still to be compared
	ahead  map[string][]int64   // the versions of each key that no walk has passed yet, ascending
	wrong  *conflict
}

type keyVersion struct {
	key     string
	version int64
}

// with compares the rows with the key and version of p with data.
func (c *comparison) with(data []byte, p parsed) {
	at := keyVersion{string(p.key), p.given}
	for _, i := range c.rows[at] {
		if !c.schema.Repeats(data, c.job.Rows[i], c.job.given(i)) && (c.wrong == nil || i < c.wrong.row) {
			c.wrong = &conflict{row: i, kind: engine.KindEntryExists, differs: true}
		}
	}
	delete(c.rows, at)
}

// visit compares an entry on the way down its key. The walk is done if the next version that is wanted is far away.
func (c *comparison) visit(e *replication.Entry, p parsed) (done bool) {
	c.with(e.Data, p)
	ahead := c.ahead[string(p.key)]
	n, _ := slices.BinarySearch(ahead, p.given)
	c.ahead[string(p.key)] = ahead[:n]
	return n == 0 || p.given-ahead[n-1] > keys.Near
}

// compareFar compares the versions of a key that are far below its latest one. It searches for each run of them.
func (v *versions) compareFar(ctx context.Context, c *comparison, key []byte, from replication.EntryID) error {
	q := v.sequencer
	h := keys.History{Stream: q.stream, Config: q.desc.Config, Key: key, KeyColumn: v.keyField, VersionColumn: v.countField}
	for ahead := c.ahead[string(key)]; len(ahead) > 0; ahead = c.ahead[string(key)] {
		at, err := q.service.cfg.Keys.Seek(ctx, h, ahead[len(ahead)-1], engine.Bounds{First: v.first, Commit: from})
		if err == nil {
			err = v.walk(ctx, [][]byte{key}, at.Through, c.visit)
		}
		if err != nil || len(c.ahead[string(key)]) == len(ahead) { // the rest is trimmed
			return err
		}
	}
	return nil
}

// compare compares the repeated rows of a job with the rows that the job appends, and with the log. unchecked says that
// an entry was trimmed.
//
// A row differs only if it does so by columns that are as new as those of every sender. While an ALTER is under way,
// a sender may already use a default that this node has not heard of.
func (v *versions) compare(
	ctx context.Context, j *job, repeated []int, accepted [][]byte,
) (wrong *conflict, unchecked bool, err error) {
	q := v.sequencer
	known := q.service.cfg.Catalog.Snapshot()
	wrong, unchecked, err = v.compareBy(ctx, known, j, repeated, accepted)
	if wrong == nil || err != nil || known.Version() >= q.sendersVersion {
		return wrong, unchecked, err
	}
	bounded, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	if err := q.refresh(bounded); err != nil {
		return nil, false, err
	}
	q.sendersVersion = 0 // a recovered catalog may stay below it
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
	c := comparison{job: j, schema: stream.Schema, rows: make(map[keyVersion][]int), ahead: make(map[string][]int64)}
	var list [][]byte
	var from replication.EntryID
	for _, i := range repeated {
		p, _ := v.parse(j.Rows[i])
		at := keyVersion{string(p.key), p.given}
		c.rows[at] = append(c.rows[at], i)
		if c.ahead[at.key] == nil {
			list = append(list, p.key)
		}
		c.ahead[at.key] = append(c.ahead[at.key], p.given)
		l, _ := v.cache.get(p.key)
		from = max(from, min(l.entry, q.next-1))
	}
	for _, ahead := range c.ahead {
		slices.Sort(ahead)
	}
	for _, data := range accepted {
		p, _ := v.parse(data)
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
	err = v.walk(ctx, slices.Clone(list), from, c.visit)
	for i := 0; i < len(list) && err == nil; i++ {
		err = v.compareFar(ctx, &c, list[i], from)
	}
	return c.wrong, len(c.rows) > 0, err
}
