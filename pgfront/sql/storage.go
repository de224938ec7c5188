package sql

import (
	"slices"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/pgerror"
)

// PostgreSQL's storage parameters tune its pages and its vacuum, and change no result. The parser drops them, whatever
// their values are. It knows their names, as of PostgreSQL 18, so that a misspelled option of a stream is still an error.
var (
	tableStorage = strings.Fields(`fillfactor toast_tuple_target parallel_workers user_catalog_table
		vacuum_index_cleanup vacuum_truncate vacuum_max_eager_freeze_failure_rate log_autovacuum_min_duration
		autovacuum_enabled autovacuum_analyze_threshold autovacuum_analyze_scale_factor
		autovacuum_vacuum_threshold autovacuum_vacuum_max_threshold autovacuum_vacuum_scale_factor
		autovacuum_vacuum_insert_threshold autovacuum_vacuum_insert_scale_factor
		autovacuum_vacuum_cost_delay autovacuum_vacuum_cost_limit
		autovacuum_freeze_min_age autovacuum_freeze_max_age autovacuum_freeze_table_age
		autovacuum_multixact_freeze_min_age autovacuum_multixact_freeze_max_age autovacuum_multixact_freeze_table_age`)
	indexStorage = strings.Fields("fillfactor deduplicate_items vacuum_cleanup_index_scale_factor pages_per_range autosummarize")
)

// withoutStorage removes the storage parameters from the options of CREATE TABLE or ALTER TABLE.
func (p *Parser) withoutStorage(list []Option) []Option {
	return slices.DeleteFunc(list, func(o Option) bool {
		return p.table && slices.Contains(tableStorage, strings.TrimPrefix(o.Name, "toast."))
	})
}

// restOfOptionName completes a name such as toast.autovacuum_enabled, whose first word has been read.
func (p *Parser) restOfOptionName(first string) string {
	if p.table && p.maybePunct('.') {
		return first + "." + p.Identifier()
	}
	return first
}

// AlterIndex is an ALTER INDEX that only sets or resets storage parameters.
type AlterIndex struct {
	Source
	Index    Name
	IfExists bool
}

func (*AlterIndex) Tag() string { return "ALTER INDEX" }

func altersIndexStorage(n *pg_query.AlterTableStmt) bool {
	for _, node := range n.GetCmds() {
		cmd := node.GetAlterTableCmd()
		verb := cmd.GetSubtype()
		hasOptions := verb == pg_query.AlterTableType_AT_SetRelOptions || verb == pg_query.AlterTableType_AT_ResetRelOptions
		if !hasOptions || hasUnknownOption(cmd.GetDef().GetList().GetItems()) {
			return false
		}
	}
	return n.GetObjtype() == pg_query.ObjectType_OBJECT_INDEX
}

func (p piece) alterIndex(src Source, n *pg_query.AlterTableStmt) (Statement, *pgerror.Error) {
	name, err := p.relation(n.GetRelation())
	return &AlterIndex{Source: src, Index: name, IfExists: n.GetMissingOk()}, err
}

// hasUnknownOption reports whether the WITH of an index or a unique key has anything but storage parameters.
func hasUnknownOption(with []*pg_query.Node) bool {
	return slices.ContainsFunc(options(with), func(o Option) bool { return !slices.Contains(indexStorage, o.Name) })
}
