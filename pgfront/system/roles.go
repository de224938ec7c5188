package system

import (
	"context"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/quota"
	"github.com/walle-log/walle/monitor/usage"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

var rolesDesc = relation.SystemDesc("roles", firstOID+10,
	text("name"), bigint("streams"), bigint("max_streams"), bigint("memory_bytes"), bigint("query_memory_bytes"),
	bigint("stored_bytes"), bigint("max_stored_bytes"),
	bigint("statements"), double("statement_ms"), bigint("appended_bytes"), bigint("read_bytes"),
	double("index_ms"), bigint("index_bytes"))

// roleTable shows the quotas of roles, and what they use. It asks other nodes only for the columns that a query reads.
type roleTable struct{ *schema }

func (roleTable) Desc() *relation.Desc { return rolesDesc }

func (t roleTable) Scan(ctx context.Context, spec relation.ScanSpec) (relation.Rows, error) {
	list := func(ctx context.Context) ([][]query.Value, error) { return t.list(ctx, listing{columns: spec.Columns}) }
	return relation.TableFunc(rolesDesc, list).Scan(ctx, spec)
}

func (t roleTable) list(ctx context.Context, l listing) (rows [][]query.Value, err error) {
	watcher, err := t.session.Actor()
	if err != nil {
		return nil, err
	}
	snapshot, err := t.session.ConfirmedCatalog(ctx)
	if err != nil {
		return nil, err
	}
	const storedBytes, firstTotal, lastTotal, indexBytes = 5, 7, 11, 12
	roles := visibleRoles(snapshot, watcher)
	var stored map[rights.OID]quota.Size
	if l.needs(storedBytes, storedBytes) || l.needs(indexBytes, indexBytes) {
		stored = t.cluster.Quotas.Stored(ctx, roles)
	}
	var totals map[rights.OID]usage.Totals
	if l.needs(firstTotal, lastTotal) {
		var silent []string
		totals, silent = t.cluster.Usage.Totals(ctx, snapshot)
		for _, node := range silent {
			t.session.WarnSilent(node, "what its sessions have used is not counted")
		}
	}
	for _, r := range roles {
		used, size, indexes := totals[r.OID], datum.Null, datum.Null
		if bytes, known := stored[r.OID]; known {
			size, indexes = number(bytes.Stored), number(bytes.Indexes)
		}
		rows = append(rows, []query.Value{
			datum.String(r.Name), number(snapshot.Owned(r.OID)), quotaValue(int64(r.MaxStreams())),
			number(t.session.MemoryOf(r.OID)), quotaValue(settings.QueryMemory(r)), size, quotaValue(r.MaxStoredBytes()),
			number(used.Calls), exactMilliseconds(used.Time), number(used.AppendedBytes), number(used.ReadBytes),
			exactMilliseconds(used.IndexTime), indexes,
		})
	}
	return rows, ctx.Err()
}

// visibleRoles returns the roles whose privileges the watching role has, including that role itself. A member of
// pg_read_all_stats sees all roles.
func visibleRoles(snapshot *state.Snapshot, watcher *rights.Actor) (roles []*rights.Role) {
	for _, r := range snapshot.Rights().Roles() {
		predefined := r.OID < rights.FirstOID && r.OID != rights.Bootstrap && snapshot.Owned(r.OID) == 0
		if !predefined && (watcher.Has(r.OID) || watcher.Has(rights.PgReadAllStats)) {
			roles = append(roles, r)
		}
	}
	return roles
}

// quotaValue returns a quota as a value, or null if there is no limit.
func quotaValue(n int64) query.Value {
	if n < 0 {
		return datum.Null
	}
	return datum.Int(n)
}
