package system

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/monitor/usage"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/relation"
)

var (
	// statementColumns are the columns of pg_stat_statements in PostgreSQL 15, and two more. Tools select all of them,
	// so the columns that do not apply to WALLE exist and show 0.
	statementColumns = []relation.Column{
		column("userid", datum.OIDOID), column("dbid", datum.OIDOID), column("toplevel", datum.BoolOID),
		bigint("queryid"), text("query"),
		bigint("plans"), double("total_plan_time"), double("min_plan_time"), double("max_plan_time"),
		double("mean_plan_time"), double("stddev_plan_time"),
		bigint("calls"), double("total_exec_time"), double("min_exec_time"), double("max_exec_time"),
		double("mean_exec_time"), double("stddev_exec_time"), bigint("rows"),
		bigint("shared_blks_hit"), bigint("shared_blks_read"), bigint("shared_blks_dirtied"), bigint("shared_blks_written"),
		bigint("local_blks_hit"), bigint("local_blks_read"), bigint("local_blks_dirtied"), bigint("local_blks_written"),
		bigint("temp_blks_read"), bigint("temp_blks_written"),
		double("blk_read_time"), double("blk_write_time"), double("temp_blk_read_time"), double("temp_blk_write_time"),
		bigint("wal_records"), bigint("wal_fpi"), column("wal_bytes", datum.NumericOID),
		bigint("jit_functions"), double("jit_generation_time"), bigint("jit_inlining_count"), double("jit_inlining_time"),
		bigint("jit_optimization_count"), double("jit_optimization_time"), bigint("jit_emission_count"), double("jit_emission_time"),
		bigint("errors"), bigint("read_bytes"),
	}
	statementsDesc     = relation.SystemDesc("pg_stat_statements", firstOID+70, statementColumns...)
	statementsInfoDesc = relation.SystemDesc("pg_stat_statements_info", firstOID+71,
		bigint("dealloc"), column("stats_reset", datum.TimestamptzOID))
	clusterStatementsDesc = relation.SystemDesc("cluster_statements", firstOID+72,
		text("node"), text("user_name"), bigint("queryid"), text("query"), bigint("calls"), bigint("errors"),
		double("total_exec_time"), double("max_exec_time"), bigint("rows"), bigint("read_bytes"), column("wal_bytes", datum.NumericOID))
)

// IsAlsoPublic reports whether a relation of schema walle is also found in schema public, where PostgreSQL has it.
func IsAlsoPublic(name string) bool {
	return name == statementsDesc.Name || name == statementsInfoDesc.Name
}

// listStatements lists this node's statement statistics. It asks no other node, so it works without a majority.
func (w *schema) listStatements(context.Context) ([][]query.Value, error) {
	return w.statementRows(statementsDesc, map[string][]usage.Statement{w.cluster.Node: w.cluster.Usage.Local.Statements()})
}

func (w *schema) listClusterStatements(ctx context.Context) ([][]query.Value, error) {
	byNode, silent := w.cluster.Usage.Statements(ctx, w.cluster.Catalog.Snapshot())
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	for _, node := range silent {
		w.session.WarnSilent(node, "its statements are not listed")
	}
	return w.statementRows(clusterStatementsDesc, byNode)
}

func (w *schema) statementRows(desc *relation.Desc, byNode map[string][]usage.Statement) (rows [][]query.Value, err error) {
	watcher, err := w.session.Actor()
	if err != nil {
		return nil, err
	}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		for _, s := range byNode[node] {
			shown := shownStatement{Statement: &s, node: node, watcher: watcher}
			row := make([]query.Value, len(desc.Columns))
			for i, c := range desc.Columns {
				row[i] = shown.value(c)
			}
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// shownStatement is a statement of a node as one role sees it.
type shownStatement struct {
	*usage.Statement
	node    string
	watcher *rights.Actor
}

// isHidden reports whether the statement's text is hidden from the watcher, by PostgreSQL's rule. Unlike for sessions,
// membership in the statement's role is not enough to see the text.
func (s shownStatement) isHidden() bool {
	return s.Role != s.watcher.Role.OID && !s.watcher.Has(rights.PgReadAllStats)
}

func (s shownStatement) value(c relation.Column) query.Value {
	switch c.Name {
	case "node":
		return datum.String(s.node)
	case "user_name":
		if r, ok := s.watcher.State.ByOID(s.Role); ok {
			return datum.String(r.Name)
		}
		return datum.Null
	case "userid":
		return datum.Int(int64(s.Role))
	case "dbid":
		return datum.Int(pgcatalog.DatabaseOID)
	case "toplevel":
		return datum.Bool(true)
	case "queryid":
		if s.isHidden() {
			return datum.Null
		}
		return number(s.Fingerprint)
	case "query":
		if s.isHidden() {
			return datum.String("<insufficient privilege>")
		}
		return datum.String(s.Text)
	}
	return s.figure(c)
}

func (s shownStatement) figure(c relation.Column) query.Value {
	switch c.Name {
	case "calls":
		return number(s.Calls)
	case "errors":
		return number(s.Errors)
	case "rows":
		return number(s.Rows)
	case "total_exec_time":
		return exactMilliseconds(s.Time)
	case "min_exec_time":
		return exactMilliseconds(s.Min)
	case "max_exec_time":
		return exactMilliseconds(s.Max)
	case "mean_exec_time":
		return exactMilliseconds(time.Duration(s.Mean))
	case "stddev_exec_time":
		return exactMilliseconds(s.Deviation())
	case "read_bytes":
		return number(s.ReadBytes)
	case "wal_records":
		return number(s.Entries)
	case "wal_bytes":
		return datum.Numeric(datum.NumericFromInt(s.AppendedBytes))
	}
	return datum.ZeroOf(c.Type)
}

func (w *schema) listStatementsInfo(context.Context) ([][]query.Value, error) {
	info := w.cluster.Usage.Local.Info()
	return [][]query.Value{{number(info.Evictions), datum.Time(info.Since)}}, nil
}
