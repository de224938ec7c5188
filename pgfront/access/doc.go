// Package access decides in whose name a session acts, and what it may do.
//
// Each statement asks its Session for the privileges that it needs:
//
//	MayUse          SELECT, INSERT or TRUNCATE on a stream
//	MustOwn         ALTER, DROP
//	MayClaim        CLAIM: INSERT on a stream; USAGE on a consumer, and SELECT on its stream
//	MayCreate       CREATE STREAM, RENAME: CREATE on schema public
//
// What only a superuser may do says so in its row of pgfront/statements.go.
//
// A stream with which a role may do nothing at all does not exist for it: see Session.Sees.
//
// Work that outlasts such a check, like a scan or a claim, holds a Permit, so that REVOKE stops it.
package access
