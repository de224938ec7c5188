package console

import "context"

// roleUsage is a row of walle.roles.
type roleUsage struct {
	Name                                    string
	Statements, MS, Appended, Read, Streams int64
	Stored, MaxStored                       *int64
	Full                                    bool
	Total                                   int64 // the number of all rows, including those beyond the limit
}

// loadRoles lists the roles that have reached their quota first, and then those with the most time.
func loadRoles(ctx context.Context, s *session, _ params) (any, error) {
	return some(selectAll[roleUsage](ctx, s,
		`SELECT name, statements, statement_ms::bigint, appended_bytes, read_bytes, streams, stored_bytes, max_stored_bytes,
       coalesce(stored_bytes >= max_stored_bytes, false) AS reached, count(*) OVER ()
FROM walle.roles ORDER BY reached DESC, statement_ms DESC, name LIMIT 100`))
}

// statementUsage adds up the rows of walle.cluster_statements for one role and statement.
type statementUsage struct {
	Role, Text                     string
	Calls, Errors, MS, MaxMS, Read int64
}

func loadStatements(ctx context.Context, s *session, _ params) (any, error) {
	return some(selectAll[statementUsage](ctx, s,
		`SELECT coalesce(user_name, ''), min(query), sum(calls)::bigint, sum(errors)::bigint,
       sum(total_exec_time)::bigint, max(max_exec_time)::bigint, sum(read_bytes)::bigint
FROM walle.cluster_statements GROUP BY user_name, queryid ORDER BY sum(total_exec_time) DESC LIMIT 50`))
}
