package state

import (
	"slices"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// WriterID is a hash of the name under which a session appends to shared streams. 0 stands for no name.
type WriterID uint64

// Fences records which writer names of a shared stream have been settled, and at which catalog version. Settling a
// name fences the earlier sessions that used it. Fences is part of the catalog because it must outlast the stream's
// sequencer. sequencer/writer.go has the rules.
type Fences struct {
	list      []fence             // one for each writer, the oldest first; never changed in place
	forgotten replication.EntryID // the version of the newest fence that was evicted from the full list
}

type fence struct {
	writer  WriterID
	version replication.EntryID // the catalog version at which the writer was settled
}

// FencesMax is how many writers a stream remembers.
const FencesMax = 1024

// Last returns the catalog version at which a writer was last settled. If the writer is not listed, its fence may
// have been evicted, and version is an upper bound.
func (f Fences) Last(writer WriterID) (version replication.EntryID, listed bool) {
	for _, fence := range f.list {
		if fence.writer == writer {
			return fence.version, true
		}
	}
	return f.forgotten, false
}

func (f Fences) with(added fence) Fences {
	f.list = slices.DeleteFunc(slices.Clone(f.list), func(old fence) bool { return old.writer == added.writer })
	if len(f.list) >= FencesMax {
		f.forgotten, f.list = f.list[0].version, f.list[1:]
	}
	f.list = append(f.list, added)
	return f
}

// WriterSettled adds a fence to a stream. It needs Version8.
type WriterSettled struct {
	ID     replication.StreamID
	Writer WriterID
}

func (f *Fold) settleWriter(e *replication.Entry, c *WriterSettled) Outcome {
	d, ok := f.now.StreamByID(c.ID)
	if !ok {
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindNoStream, Stream: c.ID}}
	}
	d.Fences = d.Fences.with(fence{c.Writer, e.ID})
	marks := f.markPending(&d)
	f.put(&d)
	return Outcome{Desc: d, Pending: marks}
}

func (ch *WriterSettled) format(c *coder) {
	uvarint(c, &ch.ID)
	fixed64(c, &ch.Writer)
}

func (c *coder) fences(f *Fences) {
	if c.as < Version8 {
		return
	}
	uvarint(c, &f.forgotten)
	repeated(c, &f.list, 9, func(fence *fence) {
		fixed64(c, &fence.writer)
		uvarint(c, &fence.version)
	})
}
