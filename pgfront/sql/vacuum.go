package sql

import (
	"slices"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v5"
)

// VacuumFull is VACUUM FULL without a table.
type VacuumFull struct{ Source }

func (*VacuumFull) Tag() string    { return "VACUUM" }
func (*VacuumFull) Object() string { return "" }

// vacuum accepts only VACUUM FULL without a table. That statement erases deleted data from the disks of all nodes. If it
// accepted a table, a script that vacuums each of its tables would repeat that work for every table.
func (p piece) vacuum(src Source, n *pg_query.VacuumStmt) Statement {
	full := false
	for _, o := range options(n.GetOptions()) {
		switch o.Name {
		case "full":
			full = slices.Contains([]string{"true", "on", "1"}, strings.ToLower(o.Value))
		case "verbose", "analyze", "freeze":
		default:
			return p.unsupported(src)
		}
	}
	if !full || len(n.GetRels()) > 0 {
		return p.unsupported(src)
	}
	return &VacuumFull{Source: src}
}
