package session

import (
	"context"
	"slices"

	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// pendingRows are the rows that a transaction has inserted into a shared stream, as one read sees them. They follow the
// committed rows, and have null in the columns that the sequencer has yet to assign. Guessing ids would be worse: they
// may go to other sessions' rows, which a reader that continues from there would skip.
type pendingRows struct {
	session *Session
	stream  *reading.Stream
	group   *Group
	count   int // how many of the group's rows the read sees
}

// pending returns the first n rows of the transaction if r reads the shared stream that they are for, and otherwise
// none.
func (s readingBuffer) pending(r *reading.Stream, n int) pendingRows {
	g := s.tx.rowsOf(r.Planned().ID)
	if g == nil || g.shared == nil {
		g, n = &s.tx.group, 0
	}
	return pendingRows{session: s.Session, stream: r, group: g, count: min(n, len(g.payloads))}
}

// decide applies ON CONFLICT to the rows of an implicit transaction, which normally does that only at its commit.
// decide must run before the stream is read, so that the read includes every entry that has caused a row to be skipped.
func (p pendingRows) decide(ctx context.Context) error {
	g := p.group
	undecided := func(rule rowRule) bool { return rule.onConflict != sequencer.Fail && !rule.skipped }
	if p.count == 0 || !slices.ContainsFunc(g.rules, undecided) {
		return nil
	}
	r, err := p.session.shared.try(ctx, g.trialUpTo(len(g.rules))).verdict(ctx)
	if err != nil {
		return err
	}
	for i, rule := range g.rules {
		switch {
		case !undecided(rule):
		case r.Versions[i] == 0:
			g.rules[i].skipped = true
		default:
			g.payloads[i], g.rules[i] = counted(g.desc().Schema, g.payloads[i], rule.onConflict), rowRule{counted: true}
		}
	}
	return nil
}

// vet fails a read early if another session has taken the key or the version of a pending row. The read sees the stream
// up to the given entry, and would otherwise return both rows. The transaction could not commit anyway.
func (p pendingRows) vet(ctx context.Context, commit replication.EntryID) error {
	g, shared := p.group, &p.session.shared
	if commit <= g.vetted || shared.session.tx.deferred || !g.mayBeRefused() {
		return nil
	}
	if err := shared.try(ctx, g.trialUpTo(p.count)).checkDuplicates(ctx); err != nil {
		return err
	}
	if p.count == len(g.payloads) {
		g.vetted = commit
	}
	return nil
}

// vetSome is vet for a read that returns only some of the pending rows, and checks only those. With concurrent
// writers, each look-up would otherwise send all of the transaction's rows to the sequencer.
func (p pendingRows) vetSome(ctx context.Context, commit replication.EntryID, rows [][]byte) error {
	g := p.group
	if commit <= g.vetted || p.session.tx.deferred {
		return nil
	}
	trial := &Group{shared: g.shared, planned: g.planned}
	g.copyRelated(trial, p.count, rows)
	return p.session.shared.try(ctx, trial).checkDuplicates(ctx)
}

// matching returns the pending rows that a scan must return. The parameter commit is the last committed entry that the
// scan sees.
func (p pendingRows) matching(ctx context.Context, spec relation.ScanSpec, commit replication.EntryID) ([][]byte, error) {
	if p.count == 0 || spec.Entries.To <= int64(commit) {
		return nil, nil
	}
	rows, some, err := p.withKeys(&spec)
	if len(rows) == 0 {
		return nil, err
	}
	if column := p.missingColumn(spec, rows); column != "" {
		return nil, errUnassigned(p.stream.Planned().Name, column)
	}
	if some && p.group.vetted > 0 {
		return rows, p.vetSome(ctx, commit, rows)
	}
	return rows, p.vet(ctx, commit)
}

// missingColumn returns the name of a column that the scan needs, but that some of the rows do not have yet. It returns
// "" if there is no such column.
func (p pendingRows) missingColumn(spec relation.ScanSpec, rows [][]byte) string {
	if !spec.Entries.Full() {
		return IDColumns[reading.EntryColumn]
	}
	for column, name := range IDColumns[:reading.DataColumn] {
		if spec.Needs(column) {
			return name
		}
	}
	schema := p.stream.Planned().Schema
	lacksVersion := func(data []byte) bool { return VersionOf(schema, data) == 0 }
	if version, ok := schema.VersionIndex(); ok && spec.Needs(reading.DataColumn+version) && slices.ContainsFunc(rows, lacksVersion) {
		return schema.VersionName()
	}
	return ""
}

// withKeys returns the pending rows that ON CONFLICT has not skipped. If the scan asks for particular key values,
// withKeys returns only the rows with those values, and sets its second result to true.
func (p pendingRows) withKeys(spec *relation.ScanSpec) (rows [][]byte, some bool, err error) {
	g := p.group
	add := func(i int) {
		if i >= len(g.rules) || !g.rules[i].skipped {
			rows = append(rows, g.payloads[i])
		}
	}
	wanted, some := reading.WantedKeys(g.desc().Schema, p.stream.Planned().Schema, spec)
	if !some {
		for i := range p.count {
			add(i)
		}
		return rows, false, nil
	}
	if err := p.session.indexKeys(g, p.count); err != nil {
		return nil, false, err
	}
	var found []int
	byKey := g.rowsByKey(p.count)
	for _, key := range wanted {
		found = append(found, byKey[key]...)
	}
	slices.Sort(found)
	for _, i := range slices.Compact(found) {
		add(i)
	}
	return rows, true, nil
}

// decoded is like the method matching, but returns the decoded values of the rows.
func (p pendingRows) decoded(ctx context.Context, spec relation.ScanSpec, commit replication.EntryID) ([][]query.Value, error) {
	payloads, err := p.matching(ctx, spec, commit)
	if err != nil || len(payloads) == 0 {
		return nil, err
	}
	schema := p.stream.Planned().Schema
	rows, decoder := make([][]query.Value, len(payloads)), rowcodec.NewDecoder(schema, nil)
	for i, data := range payloads {
		rows[i] = make([]query.Value, len(p.stream.Desc().Columns))
		if err := decoder.Decode(data, rows[i][reading.DataColumn:]); err != nil {
			return nil, err
		}
		if column, versioned := schema.VersionIndex(); versioned {
			rows[i][reading.DataColumn+column] = query.Value{}
			if version := VersionOf(schema, data); version != 0 {
				rows[i][reading.DataColumn+column] = Number(version)
			}
		}
	}
	return rows, nil
}

// BufferedRows counts the transaction's rows that begin at the index start, excluding those that ON CONFLICT skips.
func (s *Session) BufferedRows(ctx context.Context, g *Group, start int) (int64, error) {
	if err := (pendingRows{session: s, group: g, count: len(g.payloads)}).decide(ctx); err != nil {
		return 0, err
	}
	rows := len(g.payloads) - start
	for _, rule := range g.rules[min(start, len(g.rules)):] {
		if rule.skipped {
			rows--
		}
	}
	return int64(rows), nil
}
