package store

import (
	"cmp"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/block/blockkind"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// sizer measures the entries of one stream.
type sizer struct {
	store  *Store
	stream replication.StreamID
	it     *pebble.Iterator // an iterator over the stream's entries
}

// total estimates the compressed size of the stretches, which are measured ranges of the stream (stretches.go). It
// samples at most three of them, and also uses the samples of earlier calls.
func (m *sizer) total(all []stretch) (uint64, error) {
	var plain, sampled, compressed uint64
	for i := range all {
		if i == 0 || i == len(all)/2 || i == len(all)-1 {
			if err := m.sample(&all[i]); err != nil {
				return 0, err
			}
		}
		plain += all[i].plain
		if all[i].compressed > 0 {
			sampled, compressed = sampled+all[i].plain, compressed+all[i].compressed
		}
	}
	return scale(plain, compressed, sampled), nil
}

// totalWithin is like total, but counts only the packs whose last entry is in from..to, and leaves out the entries
// before that range.
func (m *sizer) totalWithin(all []stretch, from, to replication.EntryID) (uint64, error) {
	for len(all) > 0 && all[0].last < from {
		all = all[1:]
	}
	for len(all) > 0 && all[len(all)-1].first > to {
		all = all[:len(all)-1]
	}
	size, err := m.total(all)
	if err != nil || len(all) == 0 || (from == 0 && all[len(all)-1].last <= to) {
		return size, err
	}
	var plain uint64
	for _, st := range all {
		plain += st.plain
	}
	outside, err := m.bytesBefore(from)
	leaveOut := func(last replication.EntryID, v pebble.LazyValue) bool {
		if last < from || last > to {
			outside += uint64(v.Len())
		}
		return true
	}
	err = cmp.Or(err, m.walk(all[0].first, from, leaveOut), m.walk(to, all[len(all)-1].last, leaveOut))
	return scale(size, plain-min(plain, outside), plain), err
}

// bytesBefore returns the uncompressed size of the entries that precede an entry in its pack.
func (m *sizer) bytesBefore(id replication.EntryID) (uint64, error) {
	if !m.it.SeekGE(format.AppendEntryKey(nil, m.stream, id)) {
		return 0, m.it.Error()
	}
	_, last := format.SplitEntryKey(m.it.Key())
	if v := m.it.LazyValue(); v.Len() > 2*format.PackBytes { // one large entry
		return 0, nil
	}
	value, err := m.store.files.valueOf(m.it)
	if p, _ := format.DecodePack(last, value); err == nil && p.Has(id-1) {
		return uint64(len(p.Part(p.First(), id-1).Value)), nil
	}
	return 0, err
}

// fitUpTo adds up the sizes of the entries downwards, starting at the entry with the id to. It returns the highest
// entry that does not fit into limit, or 0 if all of them fit.
func (m *sizer) fitUpTo(all []stretch, to replication.EntryID, limit uint64) (beyond replication.EntryID, err error) {
	var plain uint64
	for _, st := range all {
		plain += st.plain
	}
	if plain <= limit { // no sample is needed
		return 0, nil
	}
	to, left, err := m.fitEntries(to, limit) // the pack of the highest wanted entry may also have later entries
	if left == 0 || err != nil {
		return to, err
	}
	if i := slices.IndexFunc(all, func(st stretch) bool { return st.last > to }); i >= 0 {
		part := stretch{first: all[i].first, last: to, plain: all[i].plain}
		if beyond, left, err = m.fitParts(&part, left, limit); beyond > 0 || err != nil {
			return beyond, err
		}
		all = all[:i]
	}
	beyond, _, err = m.fit(all, left, limit)
	return beyond, err
}

// fit adds up stretches from the last one downwards, until they exceed the parameter left, which is the unused part of
// the limit. It returns the highest entry that does not fit. If all entries fit, it returns 0 and the bytes that are
// still left.
func (m *sizer) fit(all []stretch, left, limit uint64) (beyond replication.EntryID, stillLeft uint64, err error) {
	for i := len(all) - 1; i >= 0 && beyond == 0 && err == nil; i-- {
		st := &all[i]
		if err := m.sample(st); err != nil {
			return 0, 0, err
		}
		switch coarse := st.compressed > limit/(stretchesOfStream/4) && st.plain > samplesOfStretch*blockBytes; {
		case coarse && st.first < st.last: // a few samples must not decide about so much of the limit
			beyond, left, err = m.fitParts(st, left, limit)
		case st.compressed <= left:
			left -= st.compressed
		default:
			beyond, err = m.fitPacks(st, left)
		}
	}
	return beyond, left, err
}

// fitParts splits a stretch into about eight parts, and calls fit for them.
func (m *sizer) fitParts(st *stretch, left, limit uint64) (beyond replication.EntryID, stillLeft uint64, err error) {
	var parts []stretch
	err = m.walk(st.first, st.last, func(last replication.EntryID, v pebble.LazyValue) bool {
		parts = extend(parts, last, uint64(v.Len()), st.plain/8)
		return true
	})
	if err != nil {
		return 0, 0, err
	}
	return m.fit(parts, left, limit)
}

// fitPacks returns the highest entry of a stretch that does not fit into the bytes that are left. It adds up the packs
// again, since some packs may have been lost with a damaged table. The bytes of a lost pack must not be charged to the
// packs above it.
func (m *sizer) fitPacks(st *stretch, left uint64) (beyond replication.EntryID, err error) {
	var plain uint64 // from the current pack on
	err = m.walk(st.first, st.last, func(_ replication.EntryID, v pebble.LazyValue) bool {
		plain += uint64(v.Len())
		return true
	})
	if err != nil {
		return 0, err
	}
	fits := func(plain uint64) bool { return scale(plain, st.compressed, st.plain) <= left }
	err = m.walk(st.first, st.last, func(last replication.EntryID, v pebble.LazyValue) bool {
		if fits(plain) {
			return false
		}
		beyond, plain = last, plain-min(plain, uint64(v.Len()))
		return true
	})
	if err != nil || beyond == 0 {
		return 0, err
	}
	within, _, err := m.fitEntries(beyond, left-scale(plain, st.compressed, st.plain))
	return within, err
}

// fitEntries adds up the entries of one pack, downwards from the entry given by the parameter to. It returns the
// highest entry that does not fit into the bytes that are left. If all of them fit, it returns the entry below the
// pack, and the bytes that are still left.
func (m *sizer) fitEntries(to replication.EntryID, left uint64) (beyond replication.EntryID, stillLeft uint64, err error) {
	if !m.it.SeekGE(format.AppendEntryKey(nil, m.stream, to)) {
		return to, left, m.it.Error()
	}
	value, err := m.store.files.valueOf(m.it)
	if err != nil {
		return 0, 0, err
	}
	_, last := format.SplitEntryKey(m.it.Key())
	p, _ := format.DecodePack(last, value) // a malformed pack has no entries
	compressed := compressedSize(value)
	for ; p.Has(to); to-- {
		entry, _, _ := p.Values(to, to)
		size := scale(compressed, uint64(len(entry)), uint64(len(p.Body)))
		if size > left {
			return to, 0, nil
		}
		left -= size
	}
	return to, left, nil
}

// samplesOfStretch is how many blocks of a stretch are compressed to estimate its size.
const samplesOfStretch = 8

// sample estimates the compressed size of a stretch, by compressing evenly spaced blocks of it. Each pack is weighted
// by the number of its bytes that fall into these blocks.
func (m *sizer) sample(st *stretch) (err error) {
	if st.compressed > 0 {
		return nil
	}
	distance := max(blockBytes, st.plain/samplesOfStretch)
	sampledBelow := func(offset uint64) uint64 { return offset/distance*blockBytes + min(offset%distance, blockBytes) }
	ratio := compressions.Get().(*compression)
	defer ratio.release()
	ratio.reset()
	var offset uint64
	walkErr := m.walk(st.first, st.last, func(_ replication.EntryID, v pebble.LazyValue) bool {
		before := sampledBelow(offset)
		offset += uint64(v.Len())
		if sampledBelow(offset) > before {
			var value []byte
			value, err = m.store.files.valueOf(m.it)
			ratio.add(value, sampledBelow(offset)-before)
		}
		return err == nil
	})
	if err = cmp.Or(err, walkErr); err == nil {
		ratio.endBlock()
		st.compressed = scale(st.plain, ratio.compressed, sampledBelow(offset))
	}
	return err
}

// compression compresses values in blocks, as a flush does.
type compression struct {
	block      []byte
	weight     uint64 // the total weight of the values in block
	compressed uint64 // the weights of all earlier blocks, each scaled by its compression ratio
	output     []byte
}

var compressions = sync.Pool{New: func() any { return new(compression) }}

// compressedSize returns the size of a value that has a block of its own.
func compressedSize(value []byte) uint64 {
	c := compressions.Get().(*compression)
	defer c.release()
	c.reset()
	c.add(value, uint64(len(value)))
	c.endBlock()
	return c.compressed
}

// release returns c to the pool, unless a large value has grown it. Small values would keep that memory in use for ever.
func (c *compression) release() {
	if cap(c.block) <= 4*blockBytes {
		compressions.Put(c)
	}
}

func (c *compression) reset() { *c = compression{block: c.block[:0], output: c.output} }

func (c *compression) add(value []byte, weight uint64) {
	if len(c.block)+len(value) > blockBytes {
		c.endBlock()
	}
	c.block, c.weight = append(c.block, value...), c.weight+weight
}

func (c *compression) endBlock() {
	compressor := block.MakeCompressor(block.FastestCompression)
	defer compressor.Close()
	_, c.output = compressor.Compress(c.output[:0], c.block, blockkind.BlobValue)
	c.compressed += scale(c.weight, uint64(min(len(c.output), len(c.block))), uint64(len(c.block)))
	c.block, c.weight = c.block[:0], 0
}

// walk visits the packs whose last entries lie in from..to, until the function visit returns false. It reads no blob
// file.
func (m *sizer) walk(from, to replication.EntryID, visit func(last replication.EntryID, v pebble.LazyValue) bool) error {
	for valid := m.it.SeekGE(format.AppendEntryKey(nil, m.stream, from)); valid; valid = m.it.Next() {
		if _, last := format.SplitEntryKey(m.it.Key()); last > to || !visit(last, m.it.LazyValue()) {
			break
		}
	}
	return m.it.Error()
}

// scale returns n × part / whole.
func scale(n, part, whole uint64) uint64 {
	return uint64(float64(n) * float64(part) / float64(max(whole, 1)))
}
