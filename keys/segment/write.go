package segment

import (
	"context"
	"errors"
	"io"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/internal/turn"
)

// durableEntries is the least number of entries in a segment whose file is synced. A smaller segment is quicker to
// rebuild than to sync, and its sync would delay the syncs of the store.
const durableEntries = 1 << 20

// sortByHash is a radix sort, which is five times as fast as slices.Sort here. It keeps the order of equal hashes.
func sortByHash(records []Hash) []Hash {
	const digitBits, digits = 10, 1 << 10
	spare := make([]Hash, len(records))
	for shift := offsetBits; shift < 64; shift += digitBits {
		var next [digits + 1]int32
		for _, r := range records {
			next[r>>shift%digits+1]++
		}
		for d := range digits {
			next[d+1] += next[d]
		}
		for _, r := range records {
			d := r >> shift % digits
			spare[next[d]] = r
			next[d]++
		}
		records, spare = spare, records
	}
	return records
}

// Merged returns the segment that results from merging parts, which must be consecutive.
func Merged(parts []Segment) Segment {
	s := parts[0]
	for _, part := range parts[1:] {
		s.Last, s.Records, s.Failures = part.Last, s.Records+part.Records, s.Failures.plus(part.Failures)
		s.Gaps, s.Ranked, s.Width = max(s.Gaps, part.Gaps), s.Ranked+part.Ranked, max(s.Width, part.Width)
	}
	return s
}

// Merge writes the segment Merged(parts).
func Merge(ctx context.Context, dir Dir, parts []Segment) error {
	s := Merged(parts)
	return write(dir, s, func(w *writer) (err error) {
		var readers []*Reader
		var inputs []input
		for _, part := range parts {
			r, failed := Open(dir, part)
			if failed != nil {
				return failed
			}
			defer func() { err = errors.Join(err, r.Close()) }()
			readers, w.summaries = append(readers, r), r.appendSummaries(w.summaries)
			if shift := uint64(part.After.ID - s.After.ID); part.records() > 0 {
				inputs = append(inputs, input{reader: r, shift: shift, head: r.record(0) + shift})
			}
		}
		if err := w.sorted.merge(ctx, readers, s.First()); err != nil {
			return err
		}
		return w.merge(ctx, inputs)
	})
}

// input is a segment that is being merged.
type input struct {
	reader *Reader
	shift  uint64 // converts this segment's offsets into those of the merged segment
	at     int
	head   uint64 // the record at index at, with shift added
}

func (w *writer) merge(ctx context.Context, inputs []input) error {
	for len(inputs) > 0 {
		least := 0
		for i := range inputs {
			if inputs[i].head < inputs[least].head {
				least = i
			}
		}
		in := &inputs[least]
		w.add(in.head)
		in.at++
		if in.at == in.reader.levels[0].records {
			*in, inputs = inputs[len(inputs)-1], inputs[:len(inputs)-1]
			continue
		}
		in.head = in.reader.record(in.at) + in.shift
		if w.filled > 0 {
			continue
		}
		turn.Step(ctx)
		if ctx.Err() != nil || w.err != nil {
			return ctx.Err()
		}
	}
	return nil
}

// writer writes the blocks of a file, level by level.
type writer struct {
	out     io.Writer
	seed    uint64
	block   block
	filled  int      // the number of records in block
	written int      // the number of blocks written so far
	firsts  []uint64 // the first record of each block of this level
	err     error

	sorted    sortedWriter // writes the sorted list, which precedes the hashes
	summaries []summary    // level 0 of the summaries, which follow the hashes
	gaps      int          // how many gaps each summary may have
}

// write writes a file with the records that fill adds in ascending order.
func write(dir Dir, s Segment, fill func(*writer) error) error {
	return writeFile(dir, s, s.Len() >= durableEntries, fill)
}

func writeFile(dir Dir, s Segment, durable bool, fill func(*writer) error) error {
	return dir.Write(s.Name(), durable, func(out io.Writer) error {
		w := &writer{out: out, seed: xxhash.Sum64String(s.Name()), gaps: s.Gaps}
		w.sorted = sortedWriter{file: w, size: s.Width + offsetBytes}
		if err := fill(w); err != nil {
			return err
		}
		for w.flush(); len(w.firsts) > 1; w.flush() {
			level := w.firsts
			w.firsts = nil
			for _, r := range level {
				w.add(r)
			}
		}
		w.addSummaries(w.summaries)
		w.flush()
		return w.err
	})
}

func (w *writer) add(record uint64) {
	w.block.set(w.filled, record)
	w.filled++
	if w.filled == blockRecords {
		w.flush()
	}
}

func (w *writer) flush() {
	if w.filled == 0 {
		return
	}
	w.firsts = append(w.firsts, w.block.record(0))
	w.writeBlock(8 * w.filled)
	w.filled = 0
}

// writeBlock writes w.block as the next block of the file. It keeps the given number of bytes, and zeroes the rest.
func (w *writer) writeBlock(bytes int) {
	clear(w.block[bytes:])
	w.block.set(blockRecords, w.block.checksum(w.seed, w.written))
	if w.err == nil {
		_, w.err = w.out.Write(w.block[:])
	}
	w.written++
}
