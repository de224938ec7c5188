package format

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/walle-log/walle/internal/codec"
	"github.com/walle-log/walle/replication"
)

// Change is one call of Apply, Drop or SetMeta, and one record of the journal. Numbers are uvarints, and [x] is a
// length and then x:
//
//	| 1 | write | write …
//	| 2 | stream
//	| 3 | [name] | [value]
//
//	write: stream | flags | above | below | commit | [state] | count | step | [entry] | step | [entry] …
//
// The flags say which fields of a write are there. A step is the difference from the previous entry's id, or from 0.
// A state and an entry have the form of their values in Pebble.
type Change struct {
	Kind   changeKind
	Writes []replication.Write
	Stream replication.StreamID
	Name   string
	Value  []byte

	Refresh bool // see RefreshMeta; not stored
}

type changeKind byte

const (
	ApplyWrites changeKind = iota + 1
	DropStream
	SetRecord
)

const (
	hasAbove = 1 << iota
	hasBelow
	hasCommit
	hasState
	hasEntries
)

func (c *Change) IsEmpty() bool { return c.Kind == ApplyWrites && len(c.Writes) == 0 }

func (c *Change) AppendTo(b []byte) []byte {
	b = append(b, byte(c.Kind))
	switch c.Kind {
	case DropStream:
		return binary.AppendUvarint(b, uint64(c.Stream))
	case SetRecord:
		return appendSized(appendSized(b, []byte(c.Name)), c.Value)
	}
	for i := range c.Writes {
		b = appendWrite(b, &c.Writes[i])
	}
	return b
}

func appendSized(b, field []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

// insertSize inserts the length of the field b[start:] in front of that field.
func insertSize(b []byte, start int) []byte {
	var size [binary.MaxVarintLen64]byte
	return slices.Insert(b, start, binary.AppendUvarint(size[:0], uint64(len(b)-start))...)
}

func appendWrite(b []byte, w *replication.Write) []byte {
	b = append(binary.AppendUvarint(b, uint64(w.Stream)), 0)
	flags := len(b) - 1
	if w.Truncate {
		b[flags] |= hasAbove
		b = binary.AppendUvarint(b, uint64(w.Above))
	}
	if w.Below != 0 {
		b[flags] |= hasBelow
		b = binary.AppendUvarint(b, uint64(w.Below))
	}
	if w.Commit != 0 {
		b[flags] |= hasCommit
		b = binary.AppendUvarint(b, uint64(w.Commit))
	}
	if w.State != nil {
		b[flags] |= hasState
		start := len(b)
		b = insertSize(AppendState(b, w.Stream, w.State), start)
	}
	if len(w.Entries) > 0 {
		b[flags] |= hasEntries
		b = binary.AppendUvarint(b, uint64(len(w.Entries)))
	}
	var prev replication.EntryID
	for i := range w.Entries {
		e := &w.Entries[i]
		b, prev = binary.AppendUvarint(b, uint64(e.ID-prev)), e.ID
		b = AppendEntry(binary.AppendUvarint(b, uint64(EntryValueSize(e))), e)
	}
	return b
}

// AppendEntry appends e's value.
func AppendEntry(b []byte, e *replication.Entry) []byte {
	start, size := len(b), EntryValueSize(e)
	b = slices.Grow(b, size)[:start+size]
	encodeEntry(b[start:], e)
	return b
}

// DecodeChange is the inverse of AppendTo. The result points into record.
func DecodeChange(record []byte) (Change, error) {
	d := codec.NewDecoder(record)
	c := Change{Kind: changeKind(d.Byte())}
	switch c.Kind {
	case ApplyWrites:
		for d.More() {
			c.Writes = append(c.Writes, decodeWrite(&d))
		}
	case DropStream:
		c.Stream = replication.StreamID(d.Uvarint())
	case SetRecord:
		c.Name, c.Value = string(d.Bytes()), d.Bytes()
	default:
		d.Fail(fmt.Errorf("unknown kind %d", c.Kind))
	}
	return c, d.Finish()
}

func decodeWrite(d *codec.Decoder) replication.Write {
	w := replication.Write{Stream: replication.StreamID(d.Uvarint())}
	flags := d.Byte()
	if flags&hasAbove != 0 {
		w.Truncate, w.Above = true, replication.EntryID(d.Uvarint())
	}
	if flags&hasBelow != 0 {
		w.Below = replication.EntryID(d.Uvarint())
	}
	if flags&hasCommit != 0 {
		w.Commit = replication.EntryID(d.Uvarint())
	}
	if flags&hasState != 0 {
		state, err := DecodeState(w.Stream, d.Bytes())
		if err != nil {
			d.Fail(err)
		}
		w.State = &state
	}
	if flags&hasEntries == 0 {
		return w
	}
	w.Entries = make([]replication.Entry, d.Count(EntryHeaderSize))
	var id replication.EntryID
	for i := range w.Entries {
		id += replication.EntryID(d.Uvarint())
		if err := DecodeEntry(&w.Entries[i], id, d.Bytes()); err != nil {
			d.Fail(err)
		}
	}
	return w
}
