package query

import (
	"encoding/binary"
	"math"
	"math/rand/v2"

	"github.com/cespare/xxhash/v2"
	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/syntax"
)

// sampleBlocks says how many consecutive entries each method of TABLESAMPLE takes or leaves together.
var sampleBlocks = map[string]int64{"bernoulli": 1, "system": 64}

// tableSample analyzes stream TABLESAMPLE method (percent) [REPEATABLE (seed)].
func (a *analyzer) tableSample(t *pg_query.RangeTableSample, s *scope) (*source, error) {
	src, err := a.rangeVar(t.Relation.GetRangeVar(), s)
	if err != nil {
		return nil, err
	}
	scan, ok := src.plan.(*scanNode)
	if !ok || src.names.entries[0].desc == nil || scan.rel.Desc().EntryID < 0 {
		return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "TABLESAMPLE clause can only be applied to streams").
			WithHint("Use WHERE random() < fraction.").At(t.Relation.GetRangeVar().Location)
	}
	method, _ := overload.FunctionName(syntax.Names(t.Method))
	if sampleBlocks[method] == 0 {
		return nil, pgerror.Newf(pgerrcode.UndefinedObject, "tablesample method %s does not exist", method).
			WithHint("Use SYSTEM or BERNOULLI.").At(t.Location)
	}
	if len(t.Args) != 1 {
		return nil, pgerror.Newf(pgerrcode.InvalidTablesampleArgument, "tablesample method %s requires 1 argument, not %d",
			method, len(t.Args)).At(t.Location)
	}
	clause := &sampleClause{method: method}
	if clause.percent, err = a.sampleArgument(t.Args[0], s); err != nil {
		return nil, err
	}
	if t.Repeatable != nil {
		if clause.seed, err = a.sampleArgument(t.Repeatable, s); err != nil {
			return nil, err
		}
	}
	id := src.names.columns[scan.rel.Desc().EntryID]
	id.mark()
	scan.filter = append(scan.filter, &inSample{id: id.e, clause: clause})
	return src, nil
}

func (a *analyzer) sampleArgument(n *pg_query.Node, siblings *scope) (expr, error) {
	s := &scope{outer: siblings, clause: clauseFrom}
	e, err := a.expr(n, s)
	if err != nil {
		return nil, err
	}
	if s.usesOuter {
		return nil, pgerror.Unsupported("an argument of TABLESAMPLE that reads another row").At(syntax.Location(n))
	}
	out, err := a.coerceType(e, datum.Float8OID, -1, overload.AssignmentCast, syntax.Location(n))
	if err == nil && out == nil {
		err = pgerror.Newf(pgerrcode.DatatypeMismatch, "argument of TABLESAMPLE must be a number, not type %s",
			datum.TypeName(e.typ())).At(syntax.Location(n))
	}
	return out, err
}

type sampleClause struct {
	method        string
	percent, seed expr // seed is nil without REPEATABLE
}

// sampleIn returns the sample of a run. It stays the same if the run reads the stream again.
func (c *sampleClause) sampleIn(r *run) (*sample, error) {
	return share(r, c, func() (*sample, error) { return c.draw(&frame{run: r}) })
}

func (c *sampleClause) draw(f *frame) (*sample, error) {
	percent, err := c.percent.eval(f)
	switch {
	case err != nil:
		return nil, err
	case percent.IsNull():
		return nil, pgerror.Newf(pgerrcode.InvalidTablesampleArgument, "TABLESAMPLE parameter cannot be null")
	case percent.Float() < 0 || percent.Float() > 100 || math.IsNaN(percent.Float()):
		return nil, pgerror.Newf(pgerrcode.InvalidTablesampleArgument, "sample percentage must be between 0 and 100")
	}
	s := &sample{block: sampleBlocks[c.method], seed: rand.Uint64(), cutoff: uint64(percent.Float() / 100 * (1 << 63))}
	if c.seed == nil {
		return s, nil
	}
	seed, err := c.seed.eval(f)
	if err == nil && seed.IsNull() {
		err = pgerror.Newf(pgerrcode.InvalidTablesampleRepeat, "TABLESAMPLE REPEATABLE parameter cannot be null")
	}
	s.seed = math.Float64bits(seed.Float())
	return s, err
}

// sample is a set of entries that depends only on their ids, so it is the same on every node and after any append.
type sample struct {
	block  int64
	seed   uint64
	cutoff uint64 // a block is in the sample if 63 bits of its hash are below this number
}

func (s *sample) has(id int64) bool {
	var key [16]byte
	binary.LittleEndian.PutUint64(key[:], s.seed)
	binary.LittleEndian.PutUint64(key[8:], uint64(id/s.block))
	return xxhash.Sum64(key[:])>>1 < s.cutoff
}

// gapAfter returns how many entries after id can be skipped because they are not in the sample. It returns 0 if id is
// in the sample, and may undercount a long gap.
func (s *sample) gapAfter(id int64) int64 {
	const mostBlocks = 4096
	next := id
	for i := 0; i < mostBlocks && !s.has(next); i++ {
		next = (next/s.block + 1) * s.block
	}
	return max(next-id-1, 0)
}

// inSample is TABLESAMPLE as the first condition of a scan's filter.
type inSample struct {
	boolean
	id     expr
	clause *sampleClause
}

func (x *inSample) inputs() []expr      { return []expr{x.id} }
func (x *inSample) with(in []expr) expr { return &inSample{id: in[0], clause: x.clause} }
func (x *inSample) String() string {
	return "TABLESAMPLE " + x.clause.method + " (" + x.clause.percent.String() + ")"
}

func (x *inSample) eval(f *frame) (Value, error) {
	s, err := x.clause.sampleIn(f.run)
	if err != nil {
		return Value{}, err
	}
	id, err := x.id.eval(f)
	return datum.Bool(s.has(id.Int())), err
}

// beginSample checks the arguments of a scan's TABLESAMPLE, if it has one. A forward scan then skips the gaps.
func (it *scanRows) beginSample() error {
	for _, cond := range it.conds {
		if x, ok := cond.(*inSample); ok {
			s, err := x.clause.sampleIn(it.f.run)
			if !it.spec.Descending && !it.many {
				it.sample, it.batched = s, false
			}
			return err
		}
	}
	return nil
}

// skipGap is called after a row has failed the filter. It skips the entries up to the next one in the sample. If the
// relation cannot skip, skipGap does not try again.
func (it *scanRows) skipGap() {
	id := it.f.row[it.rel.Desc().EntryID]
	if gap := it.sample.gapAfter(id.Int()); gap > 0 && !id.IsNull() && relation.Skip(it.in, gap) == 0 {
		it.sample = nil
	}
}
