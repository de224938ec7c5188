package pgfront

import (
	"cmp"
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/pgfront/statement/insert"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/memory"
)

// fewBytes is how much memory the unnamed statement or portal, or a running query, may take without being counted.
const fewBytes = 64 << 10

// keptStatement is a statement that a client has prepared. If it is a named SELECT or INSERT, the node may drop its plan,
// which is then made again for the next use. An EXECUTE is planned for each use, since its name may stand for another
// statement by then.
type keptStatement struct {
	*prepared // has no plan if the plan is in spare, or if the statement is an EXECUTE
	conv      *conversation
	kept      memory.Charge
	query     memory.TextCharge
	spare     *sparePlan // nil unless the plan can be dropped
}

// sparePlan is a plan that the node may drop when memory is short. The other fields record what a rebuilt plan must
// match.
type sparePlan struct {
	memory.Spare[prepared]
	params []query.OID
	result uint64      // see hashFields
	style  query.Style // the style in which the literals were parsed
}

// keepStatement stores a prepared statement under its name. It fails if there is no memory for the statement.
func (s *conversation) keepStatement(p *prepared) error {
	parsed := cmp.Or(p.source, p.stmt)
	size := sql.OwnFootprint(parsed) + int64(len(p.name))
	named, executes := p.name != "", isExecute(p.stmt)
	if named && !p.isRepeatable() && !executes {
		size += p.price()
	}
	s.statements.remove(p.name)
	k := keptStatement{prepared: p, conv: s}
	if named || size+int64(len(parsed.WholeText())) > fewBytes {
		s.Reserved().Release()
		if err := k.count(size, parsed.WholeText()); err != nil {
			return err
		}
	}
	if executes {
		k.prepared = p.unplanned()
	} else {
		p.names.Reset(nil) // each run takes the catalog anew, and an old snapshot would stay in memory until then
	}
	if named && p.isRepeatable() {
		k.prepared = p.unplanned()
		k.spare = &sparePlan{params: p.params(), result: hashFields(p.columns()), style: s.View().Style()}
		k.spare.Keep(s.Account(), p, p.price())
	}
	s.statements[p.name] = k
	return nil
}

// count charges the session for the given bytes of the statement, and for the query text that the statement keeps
// alive.
func (k *keptStatement) count(bytes int64, query string) (err error) {
	if err := k.kept.Keep(k.conv.Account(), bytes); err != nil {
		return err
	}
	if k.query, err = k.conv.Account().KeepText(query); err != nil {
		k.kept.Release()
	}
	return err
}

// unplanned returns a copy of the statement without its plan.
func (p *prepared) unplanned() *prepared {
	return &prepared{name: p.name, stmt: p.stmt, types: p.types, made: p.made, source: p.source}
}

// isExecute reports whether a statement runs or explains a prepared one.
func isExecute(stmt sql.Statement) bool {
	if explain, ok := stmt.(*sql.Explain); ok {
		stmt = explain.Statement
	}
	_, is := stmt.(*sql.Execute)
	return is
}

// isRepeatable reports whether planning the statement again, with the same catalog and settings, gives the same plan.
func (p *prepared) isRepeatable() bool {
	switch p.plan.(type) {
	case *statement.Select, *insert.Plan:
		return !p.readClock
	}
	return false
}

// planned returns the statement with its plan.
func (k keptStatement) planned() (*prepared, error) {
	if k.spare != nil {
		if p := k.spare.Get(); p != nil {
			return p, nil
		}
	} else if !isExecute(k.stmt) {
		return k.prepared, nil
	}
	s, p := k.conv, k.unplanned()
	if s.failedRefuses(p.stmt) {
		return nil, failure.ErrInFailed
	}
	if k.spare == nil {
		return p, s.makePlan(p)
	}
	defer s.View().UseStyle(k.spare.style)()
	if err := s.replan(p, k.spare.params, k.spare.result); err != nil {
		return nil, err
	}
	k.spare.Keep(s.Account(), p, p.price())
	return p, nil
}

func (k keptStatement) params() []query.OID {
	if k.spare != nil {
		return k.spare.params
	}
	return k.prepared.params()
}

func (k keptStatement) release() {
	k.kept.Release()
	k.query.Release()
	if k.spare != nil {
		k.spare.Release()
	}
}

// hashFields hashes the names and types of a result's columns. Keeping the fields themselves could take as much
// memory as the rest of the plan.
func hashFields(fields []query.Field) uint64 {
	var packed []byte
	for _, f := range fields {
		packed = append(append(packed, f.Name...), 0)
		packed = binary.AppendVarint(binary.AppendUvarint(packed, uint64(f.Type)), int64(f.Typmod))
	}
	return xxhash.Sum64(packed)
}
