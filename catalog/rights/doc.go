// Package rights implements the roles of a cluster and their privileges, following PostgreSQL: memberships, owners,
// and the access control lists (ACL) of streams and of schema public.
//
// A State is immutable. The catalog keeps the current one: see Snapshot.Rights in package state.
//
//	privilege.go   SELECT, INSERT …, and the letters that stand for them
//	acl.go         who owns an object, and who may do what with it
//	grant.go       GRANT and REVOKE on such a list
//	role.go        a role, its attributes and memberships
//	passwords.go   which roles have ever had a password
//	state.go       all roles at one time, and a Change that leads to the next State
//	limits.go      how large roles may be, and the quotas that a superuser can set
//	actor.go       a role with its effective privileges, which a session checks for each statement
//	edit*.go       the statements, each of which makes a Change
//
// The package uses no I/O, clock or randomness. Statements have the same meaning and the same errors as in PostgreSQL
// 15.
//
// To test it: go test ./catalog/rights
package rights
