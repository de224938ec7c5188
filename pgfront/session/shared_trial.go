package session

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	rowformat "github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/sequencer"
)

// The sequencer accepts or refuses a group at its commit. But the client of an open transaction acts on the result of
// each statement, so the session asks earlier, with a trial. A trial is a dry run: the sequencer checks the rows
// without appending them.
//
// In a table, the trial also marks its keys, so that another transaction with the same keys waits for a while
// (shared_marks.go). Without that wait, the second transaction would fail at its commit.

func keyOf(schema *state.Schema, data []byte) []byte { return FieldOf(data, schema.Key-1) }

// VersionOf returns the version that a row must get, or 0 if it takes the next one or the stream has no key.
func VersionOf(schema *state.Schema, data []byte) int64 {
	column, versioned := schema.VersionIndex()
	switch {
	case !versioned:
		return 0
	case schema.IsUnique():
		return 1
	}
	return int64(binary.BigEndian.Uint64(FieldOf(data, column)))
}

// trialFrom returns a group for a trial of the rows that begin at the index start. The group begins with the earlier
// rows that share a key with those rows.
func (g *Group) trialFrom(start int) *Group {
	trial := &Group{shared: g.shared, planned: g.planned}
	g.copyRelated(trial, start, g.payloads[start:])
	trial.payloads = append(trial.payloads, g.payloads[start:]...)
	return trial
}

// copyRelated copies some of g's first n rows to the trial. It copies each row that shares a key with one of the given
// rows, either directly or through another copied row. The indirectly related rows are needed too. A row that is
// related through a secondary unique key may be version 2 of its main key, and the trial would see a hole without
// version 1.
func (g *Group) copyRelated(trial *Group, n int, rows [][]byte) {
	byKey, related := g.rowsByKey(n), make(map[state.KeyValue][]int)
	var keys []state.KeyValue // the keys whose rows have yet to be copied
	for _, data := range rows {
		keys = append(keys, g.desc().Schema.KeyValues(data)...)
	}
	for ; len(keys) > 0; keys = keys[1:] {
		if key := keys[0]; byKey[key] != nil && related[key] == nil {
			related[key] = byKey[key]
			for _, i := range byKey[key] {
				keys = append(keys, g.keyed.keys[i]...)
			}
		}
	}
	earlier := slices.Concat(slices.Collect(maps.Values(related))...)
	slices.Sort(earlier)
	for _, i := range slices.Compact(earlier) {
		trial.payloads = append(trial.payloads, g.payloads[i])
		if i < len(g.rules) {
			trial.setRule(len(trial.payloads)-1, g.rules[i])
		}
	}
}

// trialUpTo returns a copy of the first n rows.
func (g *Group) trialUpTo(n int) *Group {
	return &Group{shared: g.shared, planned: g.planned,
		payloads: slices.Clone(g.payloads[:n]), rules: slices.Clone(g.rules[:min(n, len(g.rules))])}
}

// runningTrial is a trial that has been sent to the sequencer.
type runningTrial struct{ submission }

// try asks how the sequencer would answer now if the trial's rows were committed.
func (all *SharedStreams) try(ctx context.Context, trial *Group) runningTrial {
	req := all.request(trial)
	if desc := trial.desc(); IsNew(desc) {
		release, err := all.session.reserveKeys(trial)
		if err != nil {
			return runningTrial{submission{all: all, group: trial, err: err}}
		}
		defer release()
		r, done := sequencer.TryOnEmpty(desc.Schema, req), make(chan sequencer.Result, 1)
		r.Err = all.session.node.explainShared(desc, trial.rules, r.Err)
		done <- r
		return runningTrial{submission{all: all, group: trial, err: trial.shared.mayAppend(), done: done}}
	}
	req.DryRun, req.Early = true, all.session.tx.block // BEGIN has waited for the session's own appends
	req.Block = all.marks.forTrial(all.session, trial.desc())
	return runningTrial{all.submit(ctx, trial, req)}
}

// verdict waits for the answer.
func (t runningTrial) verdict(ctx context.Context) (sequencer.Result, error) {
	r, err := t.await(ctx)
	switch {
	case err == nil && r.Versions == nil: // the table has lost its last key
		r.Versions = slices.Repeat([]int64{1}, len(t.group.payloads))
		return r, nil
	case err == nil:
		return r, t.all.checkPremises(ctx, t.group, r.Versions)
	case engine.KindOf(err) != engine.KindUnknown:
		return r, err
	case ctx.Err() != nil: // the outcome is known, since a trial appends nothing
		return r, context.Cause(ctx)
	}
	return r, errUndecided(t.group.desc())
}

// checkDuplicates is like the method verdict, but ignores a gap in a key's versions, because another session may fill
// the gap before the commit.
func (t runningTrial) checkDuplicates(ctx context.Context) error {
	if _, err := t.verdict(ctx); !isHole(err) {
		return err
	}
	return nil
}

// CheckInserted checks the rows that a statement has added to g, beginning at the index start. It is for a transaction
// block or a new table. It returns an error if the unique key or the version of such a row already exists.
func (all *SharedStreams) CheckInserted(ctx context.Context, g *Group, start int) error {
	if g.shared == nil || all.session.tx.deferred {
		return nil
	}
	if err := all.session.indexKeys(g, start); err != nil || !all.needsCheck(g, start) {
		return err
	}
	return all.try(ctx, g.trialFrom(start)).checkDuplicates(ctx)
}

// needsCheck reports whether the rows that begin at the index start need a trial. g must be for a shared stream.
func (all *SharedStreams) needsCheck(g *Group, start int) bool {
	_, keyed := g.desc().Schema.KeyIndex()
	return !all.session.tx.deferred && (g.desc().Schema.HasFurtherKeys() || (keyed && g.mayConflict(start)))
}

// mayBeRefused reports whether a row has a unique key, or gives a version.
func (g *Group) mayBeRefused() bool {
	schema := g.desc().Schema
	return schema.HasFurtherKeys() || slices.ContainsFunc(g.payloads, func(data []byte) bool { return VersionOf(schema, data) != 0 })
}

// mayConflict reports whether any row at the index start or later needs a trial. A row needs none if its version
// directly follows that of an earlier row of the group. Otherwise a transaction would resend a key's whole history with
// each new row.
func (g *Group) mayConflict(start int) bool {
	schema, byKey, latest := g.desc().Schema, g.rowsByKey(start), make(map[string]int64)
	for _, data := range g.payloads[start:] {
		key, version := string(keyOf(schema, data)), VersionOf(schema, data)
		previous, seen := latest[key]
		if earlier := byKey[state.KeyValue{Value: key}]; !seen && earlier != nil {
			previous = VersionOf(schema, g.payloads[earlier[len(earlier)-1]])
		}
		if version != 0 && (previous == 0 || version != previous+1) {
			return true
		}
		latest[key] = version
	}
	return false
}

// counted rewrites a row that passed its trial, so that a later conflict makes the commit fail instead of skipping
// the row. The client has already been told that the row was inserted.
func counted(schema *state.Schema, data []byte, onConflict sequencer.OnConflict) []byte {
	if onConflict == sequencer.SkipKnown || schema.IsUnique() { // version 1 demands that the key is still new
		data = slices.Clone(data)
		binary.BigEndian.PutUint64(FieldOf(data, schema.Version-1), 1)
	}
	return data
}

// checkPremises returns an error if a trial has skipped a row because of an entry that is not in the transaction's
// snapshot. The key would then look taken to the INSERT, but absent to the transaction's queries. The parameter
// versions comes from the trial's result.
//
// If the transaction has not pinned the stream yet, the check is left to its first read. That read also checks that
// the snapshot contains the predecessor of each version that a row gives explicitly.
func (all *SharedStreams) checkPremises(ctx context.Context, trial *Group, versions []int64) error {
	desc, pins := trial.desc(), all.session.tx.reads.Pins()
	if pins == nil { // a snapshot that begins later includes every entry that the trial has seen
		return nil
	}
	p, premises := pins.Of(desc.ID), make(reading.Premises)
	for i, got := range versions {
		data := trial.payloads[i]
		if given := VersionOf(desc.Schema, data); got == 0 {
			addSkipped(premises, desc.Schema, data, trial.rules[i].onConflict)
		} else if given > 1 && p == nil {
			premises.Add(state.KeyValue{Value: string(keyOf(desc.Schema, data))}, given-1)
		}
	}
	if p == nil {
		pins.RestOn(desc.ID, premises)
		return nil
	}
	return all.session.reads.CheckPremises(ctx, desc, p.Commit, premises)
}

// addSkipped records as premises the entries that may have caused a row to be skipped. If ON CONFLICT has no target,
// any of the row's keys may be the cause.
func addSkipped(premises reading.Premises, schema *state.Schema, data []byte, mode sequencer.OnConflict) {
	for _, key := range schema.KeyValues(data) {
		switch {
		case mode == sequencer.SkipSame && key.Further == 0:
			premises.Add(key, VersionOf(schema, data))
		case mode == sequencer.SkipSame, mode.Further() == key.Further:
			premises.Add(key, 1)
		}
	}
}

// FieldOf returns a field of a row that the session has encoded.
func FieldOf(data []byte, column int) []byte {
	field, _ := rowformat.Field(data, column) // the row is well-formed
	return field
}
