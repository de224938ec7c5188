package session

import (
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/sequencer"
)

// A transaction appends to at most one existing stream. Rows that ON CONFLICT skips do not count, so a program can
// insert the same initial rows into several tables each time it starts. When a statement names a second stream, there
// are two ways to go on:
//
//	DropSkipped               the rows so far turn out to be skipped, so the group is free for the second stream
//	OpenSpare, MustSkipAll    the group keeps its rows, and those of the statement have to be skipped

// AppendsElsewhere reports whether the transaction's group holds rows of another stream, so that it cannot take rows
// for desc.
func (t *Transaction) AppendsElsewhere(desc *state.Desc) bool {
	return !t.group.Empty() && t.group.desc().ID != desc.ID && !IsNew(desc)
}

// DropSkipped is called before rows are added for the given stream. If the group holds rows of another stream, and ON
// CONFLICT skips all of them, DropSkipped empties the group. This happens only in an implicit transaction, which
// normally applies ON CONFLICT at its commit.
func (s *Session) DropSkipped(ctx context.Context, next *state.Desc) error {
	g := &s.tx.group
	isKept := func(rule rowRule) bool { return rule.onConflict == sequencer.Fail }
	if !s.tx.AppendsElsewhere(next) || len(g.rules) < len(g.payloads) || slices.ContainsFunc(g.rules, isKept) {
		return nil
	}
	r, err := s.shared.try(ctx, g.trialUpTo(len(g.payloads))).verdict(ctx)
	if err != nil || !skipsAll(r) {
		return err
	}
	if s.out.reply.hasGaps() {
		if err := s.out.rewrite(ctx, r, g.payloads); err != nil {
			return err
		}
	}
	s.out.release()
	g.inserts.Appended(len(g.payloads), r.Versions)
	*g = Group{repeats: g.repeats.withFirst(g.desc(), s.shared.request(g), r.Versions)}
	return nil
}

// OpenSpare returns a temporary group for the rows of one INSERT with ON CONFLICT, while the transaction's own group
// holds rows of another stream (see AppendsElsewhere). That spare group is only checked, and never appended.
func (all *SharedStreams) OpenSpare(desc *state.Desc) (*Group, error) {
	spare := new(Group)
	_, err := all.openGroup(spare, desc, nil)
	return spare, err
}

// MustSkipAll returns an error unless the ON CONFLICT of a statement skips all rows of its spare group.
func (all *SharedStreams) MustSkipAll(ctx context.Context, p SharedInsert, spare *Group) error {
	if spare.Empty() {
		return nil
	}
	spare.SetRules(p, 0)
	g, req := &all.session.tx.group, all.request(spare)
	req.DryRun, req.Early = true, all.session.tx.block // as in try, but without marking keys: see shared_marks.go
	r, err := runningTrial{all.submit(ctx, spare, req)}.verdict(ctx)
	if err == nil && !skipsAll(r) {
		return g.errOtherStream(spare.desc())
	}
	return err
}
