// Package query answers SELECT: a typed planner and an executor over the tree of
// PostgreSQL's own parser.
//
// It knows relations only through the interfaces of package relation, and the session only
// through pgcatalog.Session; it does no I/O of its own.
//
//	tree  --analyzer-->  typed expr and plan  --Execute-->  iterators  --Codec-->  wire
//
// Analysis follows PostgreSQL: names are resolved, literals of unknown type take the type of their context, operators
// and functions are chosen among PostgreSQL's own signatures (package pgdata) by its rules, implicit casts are
// inserted. A feature of PostgreSQL that this package lacks is refused with 0A000, in an error that names the feature.
// Nothing is approximated.
//
// Where to start: api.go (how a session calls it), expr.go (expressions), plan.go (plan nodes).
// simplify.go rewrites a finished plan, and where.go decides which entries a scan reads.
// order.go takes ORDER BY down to the scans.
// effects.go keeps a plan from consuming a replication slot's entries when the result does not need them.
// work.go bounds what planning may cost, and lets it be stopped.
// Iterators return one row at a time; batch.go has the shortcut for simple scans.
// Code that needs neither expressions nor plans is in subpackages. Each may import those listed above it:
//
//	pgdata     PostgreSQL's catalog of types, functions, operators and casts
//	datum      values: their forms, their order, their arithmetic
//	memory     what statements may keep; tempfile: what they put into files
//	tochar     the patterns of to_char and to_date
//	regex      regular expressions
//	relation   what is read: the interfaces of relations and scans
//	parallel   workers that read and filter ahead of a long scan
//	overload   which function, operator or cast a call means
//	syntax     questions to the parser's tree that need no types
//	pgcatalog  the relations of pg_catalog and information_schema, and what names mean
//	builtins   the functions of SQL
//
// These terms are used throughout the package:
//
// A step is a node of a plan. A run is one execution of a plan. A frame holds the current row of one query level, and
// points to the frames of the enclosing queries. An expression is fixed if it has the same value for all rows of a
// scan. A slot is a placeholder for a column or a value that is filled in later. Such a slot has nothing to do with a
// replication slot.
//
// A tail is a scan that follows a stream: at the end of the log, it waits for new entries. A page is one batch of
// entries that a scan gets from its stream.
//
// A bound is a comparison of entry_id or appended_at that says which entries the statement asks for. To narrow a scan
// is to make it skip further entries that cannot affect the result. A term is a condition in a form that can narrow a
// scan (where_term.go). A hint is a copy of a condition that is pushed down the plan to drop rows early
// (simplify_hint.go). A horizon is the last sort key that ORDER BY … LIMIT can still need (sort_horizon.go).
//
// A hash join holds its kept side in memory, and streams its passing side past it (join.go). To thin a side is to drop
// buffered rows that cannot match (join_thin.go). A packed row has only the columns that a step needs (rowLayout). To
// spill is to move rows from memory to a temporary file.
//
// To test it: go test ./query
package query
