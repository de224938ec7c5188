package store

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/walle-log/walle/internal/codec"
	"github.com/walle-log/walle/replication"
)

// change is one call of Apply, Drop or SetMeta, and one record of the journal. Numbers are uvarints, and [x] is a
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
type change struct {
	kind   changeKind
	writes []replication.Write
	stream replication.StreamID
	name   string
	value  []byte

	refresh bool // see RefreshMeta; not stored
}

type changeKind byte

const (
	applyWrites changeKind = iota + 1
	dropStream
	setRecord
)

const (
	hasAbove = 1 << iota
	hasBelow
	hasCommit
	hasState
	hasEntries
)

func (c *change) isEmpty() bool { return c.kind == applyWrites && len(c.writes) == 0 }

func (c *change) appendTo(b []byte) []byte {
	b = append(b, byte(c.kind))
	switch c.kind {
	case dropStream:
		return binary.AppendUvarint(b, uint64(c.stream))
	case setRecord:
		return appendSized(appendSized(b, []byte(c.name)), c.value)
	}
	for i := range c.writes {
		b = appendWrite(b, &c.writes[i])
	}
	return b
}

func appendSized(b, field []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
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
		b = appendSized(b, encodeState(w.Stream, w.State))
	}
	if len(w.Entries) > 0 {
		b[flags] |= hasEntries
		b = binary.AppendUvarint(b, uint64(len(w.Entries)))
	}
	var prev replication.EntryID
	for i := range w.Entries {
		e := &w.Entries[i]
		b, prev = binary.AppendUvarint(b, uint64(e.ID-prev)), e.ID
		b = appendEntry(binary.AppendUvarint(b, uint64(entryValueSize(e))), e)
	}
	return b
}

// appendEntry appends e's value.
func appendEntry(b []byte, e *replication.Entry) []byte {
	start, size := len(b), entryValueSize(e)
	b = slices.Grow(b, size)[:start+size]
	encodeEntry(b[start:], e)
	return b
}

// decodeChange is the inverse of appendTo. The result points into record.
func decodeChange(record []byte) (change, error) {
	d := codec.NewDecoder(record)
	c := change{kind: changeKind(d.Byte())}
	switch c.kind {
	case applyWrites:
		for d.More() {
			c.writes = append(c.writes, decodeWrite(&d))
		}
	case dropStream:
		c.stream = replication.StreamID(d.Uvarint())
	case setRecord:
		c.name, c.value = string(d.Bytes()), d.Bytes()
	default:
		d.Fail(fmt.Errorf("unknown kind %d", c.kind))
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
		state, err := decodeState(w.Stream, d.Bytes())
		if err != nil {
			d.Fail(err)
		}
		w.State = &state
	}
	if flags&hasEntries == 0 {
		return w
	}
	w.Entries = make([]replication.Entry, d.Count(entryHeaderSize))
	var id replication.EntryID
	for i := range w.Entries {
		id += replication.EntryID(d.Uvarint())
		if err := decodeEntry(&w.Entries[i], id, d.Bytes()); err != nil {
			d.Fail(err)
		}
	}
	return w
}
