package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// entryCopier copies the entries in the span of a damaged table, from all tables that overlap the span.
//
// An iterator of the database cannot do that, because it fails at every key that a damaged block may have held. For
// example, a damaged block with one entry each of streams 1 and 9 hides all of streams 2 to 8, whichever file they
// are in. So the copier reads each table separately, and merges them as Pebble does: the newest version of a key
// wins.
//
// The damaged block may have had a newer version, or the deletion, of a key in an older table:
//
//  1. Entry 7 of term 1 is written to table A.
//  2. The writer of term 2 replaces it by another entry 7, which is committed, and is written to table B.
//  3. The block of B is damaged. The entry in A is intact, and must never be returned.
//
// So an older table's key is in doubt if the damaged block may have replaced it. The entries under that key are copied
// only as far as the stream's state confirms them: see copiedLog.verified. If the copier leaves out an entry that was
// not trimmed, it saves that entry's file in the directory of damaged files.
type entryCopier struct {
	store *Store
	span  pebble.KeyRange
	to    *sstable.Writer
	keys  int

	layout  *layout
	blobs   *blobReader
	waiting []*tableReader // tables not opened yet, sorted by their first key
	open    []*tableReader
	damaged []*tableReader
	kept    map[string]bool // the files that were saved in the directory of damaged files

	streams []replication.StreamID // the streams in the span that have a state, from the current one on
	log     *copiedLog             // the current stream's log; nil between two streams
}

// copiedLog is what the copier knows of one stream.
type copiedLog struct {
	stream    replication.StreamID
	state     replication.State
	stateLost bool
	neverCut  bool                // this has always been the stream's only replica, so no writer has replaced an entry
	extent    extent              // no entries outside it belong to the log
	exact     bool                // extent.high is the end of the log
	copied    replication.EntryID // the last entry that was copied
	unsure    replication.EntryID // the last key in doubt whose entry cannot be read
}

// widerDamage means that another damaged table extends beyond the span. Neither table can be replaced without the
// other: see excise.
type widerDamage struct{ span pebble.KeyRange }

func (*widerDamage) Error() string { return "another table is damaged" }

// copyEntries writes the entries in a span that can be read, and an unreadable entry for each log whose end is lost.
// All entries must be in tables.
func (v *salvager) copyEntries(span pebble.KeyRange, to *sstable.Writer) (keys int, err error) {
	c := entryCopier{store: v.store, span: span, to: to, kept: make(map[string]bool)}
	if c.streams, err = v.streamsIn(span); err != nil {
		return 0, err
	}
	c.layout, err = v.store.files.layoutOf(span)
	if err != nil {
		return 0, err
	}
	defer c.layout.close()
	c.blobs = v.store.files.newBlobReader(c.layout)
	defer c.blobs.close()
	for i := range c.layout.tables {
		c.waiting = append(c.waiting, newTableReader(&c.layout.tables[i], span))
	}
	slices.SortFunc(c.waiting, func(a, b *tableReader) int { return bytes.Compare(a.span.Start, b.span.Start) })
	err = c.run()
	for _, r := range c.open {
		r.close()
	}
	return c.keys, err
}

// streamsIn lists the streams that have a state and may have entries in a span.
func (v *salvager) streamsIn(span pebble.KeyRange) (ids []replication.StreamID, err error) {
	first, _ := format.SplitEntryKey(span.Start)
	last, _ := format.SplitEntryKey(span.End)
	it, err := v.store.db.NewIter(&pebble.IterOptions{
		LowerBound: format.AppendStreamKey(nil, format.StateSpace, first), UpperBound: keyAfter(format.AppendStreamKey(nil, format.StateSpace, last))})
	if err != nil {
		return nil, err
	}
	for valid := it.First(); valid; valid = it.Next() {
		if id, ok := format.StreamOfKey(it.Key()); ok && len(it.Value()) > 0 { // without its state a replica is damaged anyway
			ids = append(ids, id)
		}
	}
	return ids, it.Close()
}

func (c *entryCopier) run() error {
	for key := []byte(nil); ; {
		newest, err := c.lowest()
		if err != nil {
			return err
		}
		if newest == nil {
			return c.endLogsBefore(nil)
		}
		key = append(key[:0], newest.key.UserKey...)
		if isSet(newest.key) && !slices.ContainsFunc(c.open, func(r *tableReader) bool { return r.deletes(newest.key) }) {
			if err := c.copy(newest); err != nil {
				return err
			}
		}
		if err := c.pass(key); err != nil {
			return err
		}
	}
}

// lowest returns the table with the newest version of the lowest key that is left; nil at the end. It opens all tables that
// begin at or below that key.
func (c *entryCopier) lowest() (*tableReader, error) {
	for {
		var low *tableReader
		for _, r := range c.open {
			if r.key.UserKey != nil && (low == nil || comesFirst(r.key, low.key)) {
				low = r
			}
		}
		if len(c.waiting) == 0 || low != nil && bytes.Compare(low.key.UserKey, c.waiting[0].span.Start) < 0 {
			return low, nil
		}
		r := c.waiting[0]
		c.closeBelow(r.span.Start)
		c.waiting, c.open = c.waiting[1:], append(c.open, r)
		if err := c.moved(r, r.open(&c.store.files)); err != nil {
			return nil, err
		}
	}
}

func comesFirst(a, b sstable.InternalKey) bool {
	order := bytes.Compare(a.UserKey, b.UserKey)
	return order < 0 || order == 0 && a.SeqNum() > b.SeqNum()
}

// closeBelow closes the tables that end below key.
func (c *entryCopier) closeBelow(key []byte) {
	c.open = slices.DeleteFunc(c.open, func(r *tableReader) bool {
		over := bytes.Compare(r.span.End, key) <= 0
		if over {
			r.close()
		}
		return over
	})
}

// pass moves all tables beyond key.
func (c *entryCopier) pass(key []byte) error {
	for _, r := range c.open {
		for bytes.Equal(r.key.UserKey, key) {
			if err := c.moved(r, r.next()); err != nil {
				return err
			}
		}
	}
	return nil
}

// moved handles the result of a table's move, which may have found damage.
func (c *entryCopier) moved(r *tableReader, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", r.path, err)
	}
	if !r.damaged() || slices.Contains(c.damaged, r) {
		return nil
	}
	both := pebble.KeyRange{Start: minKey(c.span.Start, r.bounds().Start), End: maxKey(c.span.End, r.bounds().End)}
	if !bytes.Equal(both.Start, c.span.Start) || !bytes.Equal(both.End, c.span.End) {
		return &widerDamage{both}
	}
	c.damaged = append(c.damaged, r)
	return c.keep(r)
}

// keep saves a table in the directory of damaged files, with the blob files that hold its entries.
func (c *entryCopier) keep(r *tableReader) error {
	if c.kept[r.path] {
		return nil
	}
	c.kept[r.path] = true
	paths := []string{r.path}
	for _, id := range r.blobs {
		file, _ := c.layout.blobs(id) // see checkFileSizes
		paths = append(paths, file.path)
	}
	return c.store.dir.Keep(paths...)
}

// copy copies the current pack of a table, or the part of it that can be trusted.
func (c *entryCopier) copy(r *tableReader) error {
	stream, last := format.SplitEntryKey(r.key.UserKey)
	if err := c.enterLog(stream); err != nil {
		return err
	}
	value, lost, err := c.blobs.read(r.value)
	if lost {
		err = c.keep(r)
	}
	if err != nil {
		return err
	}
	p, err := format.DecodePack(last, value)
	if err != nil {
		p = format.Pack{Last: last, Count: 1} // an entry that cannot be read
	}
	low, high := max(p.First(), c.log.copied+1), last // a pack that was in doubt may overlap this one
	if slices.ContainsFunc(c.damaged, func(d *tableReader) bool { return d.mayHaveReplaced(r.key) }) {
		deleted := slices.ContainsFunc(c.damaged, func(d *tableReader) bool { return d.mayHaveDeleted(r.key) })
		if deleted && !c.log.neverCut {
			low = max(low, c.log.state.Unverifiable()) // the state cannot tell whether those below it were replaced
		}
		low, high = c.log.verified(&p, low)
	}
	if low == p.First() && high == last {
		return c.set(last, value)
	}
	if low > last || !contains(c.span, format.AppendEntryKey(nil, stream, high)) {
		high = 0
	}
	if trimmed := c.log.extent.low; last >= trimmed && (high < last || low > max(trimmed, p.First())) {
		if err := c.keep(r); err != nil {
			return err
		}
	}
	if low > high {
		return nil
	}
	return c.set(high, p.Part(low, high).Value)
}

// verified returns the entries of a pack, from the entry id low on, that belong to the log. An entry belongs to it if
// it is not trimmed, and has the term that the state's history gives it, as far as the history goes back. That is
// enough, because two entries with the same id and term are the same (I4). A replica that has lost its state never
// runs again, so all its entries are kept.
func (l *copiedLog) verified(p *format.Pack, low replication.EntryID) (from, to replication.EntryID) {
	if l.stateLost {
		return low, p.Last
	}
	from = max(low, l.extent.low)
	for to = from - 1; to < min(p.Last, l.extent.high); to++ {
		var e replication.Entry
		value, _, err := p.Values(to+1, to+1)
		if err != nil || format.DecodeEntry(&e, to+1, value) != nil {
			l.unsure = min(p.Last, l.extent.high) // it may stand for a lost end
			break
		}
		if l.state.Replaced(&e) {
			break
		}
	}
	return from, to
}

func (c *entryCopier) set(last replication.EntryID, value []byte) error {
	c.log.copied = last
	c.keys++
	return c.to.Set(format.AppendEntryKey(nil, c.log.stream, last), value)
}

// enterLog makes a stream the current one, and finishes the logs of the streams before it.
func (c *entryCopier) enterLog(stream replication.StreamID) (err error) {
	if c.log != nil && c.log.stream == stream {
		return nil
	}
	if err = c.endLogsBefore(&stream); err == nil {
		c.log, err = newCopiedLog(c.store, stream)
	}
	return err
}

func newCopiedLog(s *Store, stream replication.StreamID) (*copiedLog, error) {
	var st replication.State
	err := s.getOf(stream, format.StateSpace, func(value []byte) (err error) {
		st, err = format.DecodeState(stream, value)
		return err
	})
	if err != nil && !errors.Is(err, node.ErrDamaged) {
		return nil, err
	}
	l := &copiedLog{stream: stream, state: st, stateLost: err != nil, extent: extent{max(st.First, 1), format.LastEntryID}}
	l.neverCut = st.Config.NeverShared()
	if e, known := s.extents[stream]; known {
		l.extent.high, l.exact = e.high, true
	} else if v, err := s.storedCommit(stream); err == nil && v.End != format.UnknownEnd {
		l.extent.high, l.exact = v.End, true
	}
	return l, nil
}

// endLogsBefore finishes the logs of the streams with an id < *next, or all logs if next is nil. That includes logs of
// which nothing was copied. To finish a log is to store an unreadable entry at its end, if that end is lost.
func (c *entryCopier) endLogsBefore(next *replication.StreamID) error {
	for ; len(c.streams) > 0 && (next == nil || c.streams[0] < *next); c.streams = c.streams[1:] {
		if c.log == nil || c.log.stream != c.streams[0] {
			var err error
			if c.log, err = newCopiedLog(c.store, c.streams[0]); err != nil {
				return err
			}
		}
		if end := c.lostEnd(); end > c.log.copied {
			if err := c.set(end, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// lostEnd returns the entry at which the current log may have ended, if that entry is lost. Otherwise it returns 0.
// The caller stores an unreadable entry in its place. If the entry were simply missing, the replica would forget what
// it has acknowledged, and its log would seem shorter than it is. A missing entry in the middle needs no substitute,
// since it can be fetched again.
func (c *entryCopier) lostEnd() replication.EntryID {
	l := c.log
	end := l.unsure
	for _, d := range c.damaged {
		end = max(end, d.lastLost(l.stream, max(l.copied+1, l.extent.low), l.extent.high))
	}
	lastStream, after := format.SplitEntryKey(c.span.End)
	if end == 0 || l.stream != lastStream {
		return end
	}
	if l.exact && l.extent.high > after-1 || c.goesOn(after) {
		return 0
	}
	return min(end, after-1)
}

// goesOn reports whether the current log surely has entries beyond the span.
func (c *entryCopier) goesOn(from replication.EntryID) bool {
	if from == 0 { // the span includes the highest id
		return false
	}
	beyond, err := c.store.newCursor(c.store.db, c.log.stream, from, format.LastEntryID)
	if err != nil {
		return false
	}
	defer beyond.it.Close()
	return beyond.it.First()
}
