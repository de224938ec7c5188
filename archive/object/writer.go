package object

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/walle-log/walle/replication"
)

const (
	// FrameBytes is the usual limit of a frame, by Entry.Size. A larger entry has a frame to itself.
	FrameBytes = 512 << 10
	// MaxPeriod limits the time between the first and the last append in a new object or backup file. Retention
	// can then delete most files whole, instead of copying their unexpired entries to a new file day after day.
	MaxPeriod = 24 * time.Hour
	// compressFrom is the size from which a frame is worth compressing.
	compressFrom = 1 << 10
	// skipFrames is how many frames are stored uncompressed after compression has failed to shorten a frame.
	skipFrames = 7
	// usualBytes is enough for a full object of the archiver.
	usualBytes = 18 << 20
)

// Period tracks the append times of one file's entries, to keep them within MaxPeriod.
type Period struct {
	end   int64 // in µs since 1970; 0 before the first entry
	whole bool  // the last entry ends a group
}

// Add notes the next entry of the file.
func (p *Period) Add(e *replication.Entry) {
	if p.end == 0 {
		p.end = e.AppendedAt + MaxPeriod.Microseconds()
	}
	p.whole = e.GroupEnd
}

// EndsBefore reports whether the next entry should begin another file.
func (p *Period) EndsBefore(e *replication.Entry) bool { return p.whole && e.AppendedAt > p.end }

// Writer makes one object in memory.
type Writer struct {
	Period Period

	index      Index
	frameBytes int
	data       []byte        // the finished frames
	compressor *zstd.Encoder // nil until it is needed
	skip       int           // how many more frames are stored uncompressed: see skipFrames
	from       int64         // when the first entry was appended
	last       Mark
	size       int // the size of all entries
	frame      openFrame
}

type openFrame struct {
	data []byte
	size int // the size of the frame's entries
	term replication.Term
	time int64
}

// NewWriter begins an object with frames of about frameBytes.
func NewWriter(h Header, frameBytes int) *Writer {
	h.Magic = magic
	return &Writer{index: Index{Header: h}, frameBytes: frameBytes, last: h.Before}
}

// Size is the sum of the entries' sizes.
func (w *Writer) Size() int { return w.size }

// Add adds the next entry.
func (w *Writer) Add(e *replication.Entry) error {
	if e.ID != w.last.ID+1 || e.Chain != w.last.Chain.Next(e.Sum) {
		return fmt.Errorf("entry %v does not follow %v", e.Position(), w.last.Position)
	}
	if w.size == 0 {
		w.from = e.AppendedAt
	} else if w.frame.size+e.Size() > w.frameBytes {
		w.endFrame()
	}
	w.frame.add(e)
	w.Period.Add(e)
	w.last, w.size = Mark{e.Position(), e.AppendedAt}, w.size+e.Size()
	return nil
}

func (f *openFrame) add(e *replication.Entry) {
	head := uint64(len(e.Data)) << 1
	if e.GroupEnd {
		head++
	}
	f.data = binary.AppendUvarint(f.data, head)
	f.data = binary.AppendVarint(f.data, int64(e.Term-f.term))
	f.data = binary.AppendVarint(f.data, e.AppendedAt-f.time)
	f.data = append(f.data, e.Data...)
	f.size, f.term, f.time = f.size+e.Size(), e.Term, e.AppendedAt
}

func (w *Writer) endFrame() {
	raw, offset := w.frame.data, len(w.data)
	if need := offset + 2*len(raw); offset >= FrameBytes && need > cap(w.data) { // growing by append would copy each byte five times
		w.data = append(make([]byte, 0, max(usualBytes, 2*need)), w.data...)
	}
	w.compress(raw)
	stored := w.data[offset:]
	w.index.Frames = append(w.index.Frames, Frame{
		Range: Range{int64(offset), int64(len(stored))}, Raw: int64(len(raw)), Sum: xxhash.Sum64(stored), Last: w.last,
	})
	w.frame = openFrame{data: raw[:0]}
}

// compress appends a frame to the object, compressed if that makes it shorter.
func (w *Writer) compress(raw []byte) {
	if w.skip > 0 {
		w.skip--
	} else if len(raw) >= compressFrom {
		if w.compressor == nil { // with these options, creating the compressor cannot fail
			w.compressor, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
				zstd.WithEncoderCRC(false), zstd.WithWindowSize(FrameBytes))
		}
		if longer := w.compressor.EncodeAll(raw, w.data); len(longer)-len(w.data) < len(raw) {
			w.data = longer
			return
		}
		w.skip = skipFrames
	}
	w.data = append(w.data, raw...)
}

// Finish returns the object. At least one entry must have been added.
func (w *Writer) Finish() (Name, []byte) {
	w.endFrame()
	x := &w.index
	data := x.appendTo(w.data)
	return Name{
		First: x.Before.ID + 1, Last: w.last.ID, Chain: w.last.Chain, Base: x.Before.Chain, From: w.from, Until: w.last.AppendedAt,
		Recovered: replication.ConfigNumber(x.Recovered), Size: int64(len(data)), Frames: int64(len(x.Frames)),
		Prev: x.Prev, Sum: xxhash.Sum64(data[len(w.data):]),
	}, data
}
