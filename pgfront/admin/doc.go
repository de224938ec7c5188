// Package admin has the statements that change the catalog: those about streams and their members, nodes, clusters,
// roles and grants.
//
// Each is a function of a Session and the parsed statement. It reads the options, checks the privileges on what the
// statement names, and calls package catalog. It does not check whether the statement may run in this transaction,
// needs a superuser or is audited. The statement's row in pgfront/statements.go declares that, and the session has
// already enforced it. An error of catalog or engine is returned as it is, and the session turns it into a SQLSTATE.
//
// Package sql parses PostgreSQL's statements and the stream verbs. Any other statement has its type and its grammar
// here, beside its function. Start at DropNodeStmt in nodes.go, which shows all that a statement needs.
//
// To test it: go test ./pgfront/admin ./pgfront ./sqltests
package admin
