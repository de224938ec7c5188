// Package access decides in whose name a session acts, and what it may do.
//
// Each statement asks its Session for the privileges that it needs:
//
//	MayUse          SELECT, INSERT or TRUNCATE on a stream
//	MustOwn         ALTER, DROP
//	MayClaim        CLAIM: INSERT on a stream; USAGE on a consumer, and SELECT on its stream
//	MayCreate       CREATE STREAM, RENAME: CREATE on schema public
//
// Statements that only a superuser may run are marked in the table in pgfront/statements.go.
//
// A stream on which a role has no privilege at all is hidden from that role, as if it did not exist: see
// Session.Sees.
//
// Work that outlasts such a check, like a scan or a claim, holds a Permit, so that REVOKE stops it.
//
// To test it: go test ./pgfront ./sqltests
package access
