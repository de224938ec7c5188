package sql

import (
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/pgerror"
)

// Analyze is ANALYZE. Its options make no difference.
type Analyze struct {
	Source
	Targets []AnalyzeTarget
}

// AnalyzeTarget is a stream that ANALYZE names, together with the listed columns, if there are any.
type AnalyzeTarget struct {
	Stream  Name
	Columns []string
}

func (*Analyze) Tag() string { return "ANALYZE" }

func (p piece) analyze(src Source, n *pg_query.VacuumStmt) (Statement, *pgerror.Error) {
	for _, o := range options(n.GetOptions()) {
		if !slices.Contains([]string{"verbose", "skip_locked", "buffer_usage_limit"}, o.Name) {
			return nil, pgerror.Newf(pgerrcode.SyntaxError, "unrecognized ANALYZE option \"%s\"", o.Name).WithHint(hintLeaveOut)
		}
	}
	s := &Analyze{Source: src}
	for _, rel := range n.GetRels() {
		name, err := p.relation(rel.GetVacuumRelation().GetRelation())
		if err != nil {
			return nil, err
		}
		target := AnalyzeTarget{Stream: name}
		for _, column := range rel.GetVacuumRelation().GetVaCols() {
			target.Columns = append(target.Columns, column.GetString_().GetSval())
		}
		s.Targets = append(s.Targets, target)
	}
	return s, nil
}
