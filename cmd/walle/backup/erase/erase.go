// Package erase replaces values in the entries of a stream, for walle restore --erase. It has no I/O.
//
//	Request ──New──▶ Eraser ──Begin──▶ Pass: Rewrite, Rewrite, …, Finish
//
// Only the data of the chosen entries change. But a chain checksum covers all entries before it, so a Pass recomputes
// the checksum of every entry. The same request on the same entries always gives the same chain. A repeated restore
// uses this to recognize its stream, and to distinguish it from a stream with other erasures.
//
// columns.go decides what is replaced, and choice.go in which entries. docs/guide/erase.md has the whole procedure.
//
// To test it: go test ./cmd/walle/backup
package erase

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Request is what the user asks for. Values and keys are in PostgreSQL's text form.
type Request struct {
	Columns []string // NAME for null, or NAME=VALUE
	Keys    []string
	Entries []string // ID, FIRST-LAST or all
}

// IsZero reports whether nothing is asked for.
func (r Request) IsZero() bool { return len(r.Columns)+len(r.Keys)+len(r.Entries) == 0 }

// Stream describes the stream that is restored.
type Stream struct {
	Schema *state.Schema
	Base   replication.Position // the entry before its first
	Last   replication.EntryID
	// Consumed lists the columns that a consumer's WHERE or due option uses. It maps each column's position, counted
	// from 1, to the consumer's name.
	Consumed map[int]string
}

// Eraser is a Request that fits its Stream. It never changes.
type Eraser struct {
	base    replication.Position
	columns columns
	choice  choice
	keys    []state.FurtherKey // the unique keys, besides the main key, that include a replaced column
}

// New checks a request as far as that is possible without the entries.
func New(r Request, s Stream) (*Eraser, error) {
	switch {
	case len(r.Columns) == 0:
		return nil, errors.New("--erase-key and --erase-entry need --erase, which names a column")
	case len(r.Keys)+len(r.Entries) == 0:
		return nil, errors.New("--erase needs --erase-key or --erase-entry. For the whole stream, use --erase-entry all")
	}
	columns, err := parseColumns(r.Columns, s)
	if err != nil {
		return nil, err
	}
	choice, err := parseChoice(r, s)
	if err != nil {
		return nil, err
	}
	return &Eraser{s.Base, columns, choice, columns.keysIn(s.Schema)}, nil
}

// Pass rewrites all entries of the stream once, in order.
type Pass struct {
	eraser    *Eraser
	foundKeys map[string]bool
	result    Result
	taken     map[state.KeyValue]replication.EntryID // see checkUnique
}

// Result describes the stream after a Pass.
type Result struct {
	Chain   replication.Chain // of the last entry
	Chosen  int               // the number of chosen entries
	Changed int               // the number of chosen entries whose data changed
}

// Begin starts a Pass.
func (x *Eraser) Begin() *Pass {
	return &Pass{eraser: x, foundKeys: make(map[string]bool), taken: make(map[state.KeyValue]replication.EntryID),
		result: Result{Chain: x.base.Chain}}
}

// Rewrite returns what takes the place of the next entry. It does not write to e.Data.
func (p *Pass) Rewrite(e replication.Entry) (replication.Entry, error) {
	data, err := p.erase(&e)
	if err == nil {
		err = p.checkUnique(e.ID, data)
	}
	if err != nil {
		return e, fmt.Errorf("entry %d: %w", e.ID, err)
	}
	if !bytes.Equal(data, e.Data) {
		p.result.Changed++
	}
	e.Data = data
	e.Seal(p.result.Chain)
	p.result.Chain = e.Chain
	return e, nil
}

func (p *Pass) erase(e *replication.Entry) ([]byte, error) {
	chosen, err := p.eraser.choice.includes(e, p.foundKeys)
	if err != nil || !chosen {
		return e.Data, err
	}
	p.result.Chosen++
	return p.eraser.columns.replace(e.Data)
}

// Skip passes over a range of abandoned entries, and returns a new chain checksum for the last of them. If the
// original checksum were kept, later checksums would not reflect erasures before the range.
func (p *Pass) Skip(last replication.EntryID) replication.Chain {
	p.result.Chain = p.result.Chain.Next(replication.Sum(last))
	return p.result.Chain
}

// Finish returns the result. It fails if a requested key matched no entry, because the key may be misspelled, and the
// values that were meant would then remain.
func (p *Pass) Finish() (Result, error) { return p.result, p.eraser.choice.checkFound(p.foundKeys) }
