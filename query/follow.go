package query

import (
	"slices"

	"github.com/walle-log/walle/query/pgerror"
)

// Resumable reports whether the statement can continue after ErrPaused. Only scans, calls of walle.read(), UNION ALL
// and steps that handle one row at a time may then lie between a tail and the result, so that no work is half done
// between rows.
func (p *Prepared) Resumable() bool { return resumable(p.root) }

func resumable(p planNode) bool {
	switch p.(type) {
	case *scanNode, *readNode, rowStep, *appendNode:
		return !slices.ContainsFunc(p.children(), func(in planNode) bool { return !resumable(in) })
	}
	return !follows(p)
}

// Follows tells whether the statement has no end, because it reads a tail.
func (p *Prepared) Follows() bool { return p.hasTail && p.ReadsAnew() }

// ReadsAnew reports whether the statement reads entries that are newer than its snapshot.
func (p *Prepared) ReadsAnew() bool {
	if p.readsAnew == nil {
		p.readsAnew = new(follows(p.root))
	}
	return *p.readsAnew
}

func follows(p planNode) (found bool) {
	walkPlan(p, func(p planNode) bool {
		switch p := p.(type) {
		case *scanNode:
			found = found || p.follow
		case *readNode:
			found = found || p.follows()
		case *joinNode:
			found = found || p.leftFollows || p.rightFollows
		default:
			return !found
		}
		return false
	})
	return found
}

// tailUse describes how the tails below a step affect the step. It is zero if there are no tails.
type tailUse struct {
	follows bool // the step may wait for entries
	endless bool // the step's rows have no end
	blocks  bool // the step cannot pause while it waits, and go on later
}

// tailUses caches the result for each step that has been checked, since several steps may share an input.
type tailUses map[planNode]tailUse

func (seen tailUses) of(p planNode) (use tailUse, err error) {
	if use, ok := seen[p]; ok {
		return use, nil
	}
	var inputs []tailUse
	for _, child := range p.children() {
		in, err := seen.of(child)
		if err != nil {
			return use, err
		}
		inputs = append(inputs, in)
		use = tailUse{use.follows || in.follows, use.endless || in.endless, use.blocks || in.blocks}
	}
	if scan, ok := p.(*scanNode); ok && scan.follow {
		use = tailUse{follows: true, endless: !scan.hasLastEntry()}
	} else if read, ok := p.(*readNode); ok && read.follows() {
		use = tailUse{follows: true, endless: read.isContinuous() && read.args[readUntil] == nil, blocks: read.mayWait()}
	} else if use.follows {
		use, err = seen.overTails(p, use, inputs)
	}
	seen[p] = use
	return use, err
}

// overTails checks a step that reads tails. The parameter use is the combined tailUse of the step's inputs.
func (seen tailUses) overTails(p planNode, use tailUse, inputs []tailUse) (tailUse, error) {
	switch n := p.(type) {
	case rowStep, *projectSetNode, *cteNode, *withNode:
		return use, nil
	case *emptyNode:
		return tailUse{}, nil
	case *limitNode:
		all, isConstant := n.limit.(*constant)
		use.endless = use.endless && (n.limit == nil || isConstant && all.value.IsNull())
		use.blocks = use.blocks || n.ties != nil
		return use, nil
	case *distinctNode:
		n.endless = use.endless
		return use, nil
	case *appendNode:
		return use, n.interleave(inputs)
	case *joinNode:
		return n.overTails(use, inputs[0], inputs[1])
	case *setOpNode:
		if !inputs[1].endless {
			n.endless, use.blocks = use.endless, true
			return use, nil
		}
	}
	if use.endless {
		return use, errEndless(stepName(p))
	}
	use.blocks = true
	return use, nil
}

// stepName names a step that reads all of an input before it returns a row.
func stepName(p planNode) string {
	switch p.(type) {
	case *sortNode:
		return "ORDER BY"
	case *aggNode:
		return "an aggregate"
	case *windowNode:
		return "a window function"
	case *setOpNode:
		return "INTERSECT or EXCEPT"
	}
	return "a recursive query"
}

func errEndless(what string) error {
	return pgerror.Unsupported("%s over a tail, which has no end,", what).
		WithHint("Read the stream itself, or end the tail with LIMIT in a subquery, or with an upper bound on entry_id.")
}

// hasLastEntry reports whether the bounds of a scan limit entry_id from above.
func (n *scanNode) hasLastEntry() bool {
	return slices.ContainsFunc(n.bounds, bound.isLast)
}

func (b bound) isLast() bool { return !b.onTime && b.op != ">" && b.op != ">=" }

// interleave makes UNION ALL alternate between its inputs, so that an endless one does not starve the others.
func (n *appendNode) interleave(inputs []tailUse) error {
	n.tails = inputs
	if slices.ContainsFunc(inputs, func(in tailUse) bool { return in.endless && in.blocks }) {
		return errBlocks("UNION")
	}
	return nil
}

func errBlocks(what string) error {
	return pgerror.Unsupported("%s of a query that has no end and cannot take turns with others", what).
		WithDetail("A tail can take turns if it is filtered, projected, limited, or joined with a relation that is no tail.")
}

// overTails plans a join that reads a tail. The join keeps the finite side in memory, and streams the other side past
// it.
func (n *joinNode) overTails(use, left, right tailUse) (tailUse, error) {
	if left.endless && right.endless {
		return use, pgerror.Unsupported("a join of two tails, which have no end,").
			WithHint("Follow several streams with UNION ALL, or join a tail with a stream.")
	}
	n.leftFollows, n.rightFollows = left.follows, right.follows
	if left.endless != right.endless {
		n.leftFollows, n.rightFollows = left.endless, right.endless
	}
	if n.lateral && right.endless {
		n.tails = right
	}
	use.blocks = use.blocks || left.follows && right.follows
	return use, nil
}

// MemorySetting may be implemented by a Session whose work_mem can be set; it is
// asked at every execution.
type MemorySetting interface {
	WorkMem() int64 // in bytes
}

// TempSetting may be implemented by a Session whose temp_file_limit can be set.
type TempSetting interface {
	TempFileLimit() int64 // in bytes, less than 0 for none
}
