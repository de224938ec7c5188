// Package rights has the roles of a cluster, and what each may do, as PostgreSQL has them:
// memberships, owners, and the access control lists (ACL) of streams and of schema public.
//
// A State is immutable. The catalog's fold keeps the current one: see Snapshot.Rights in package state.
//
//	privilege.go   SELECT, INSERT …, and the letters that stand for them
//	acl.go         who owns an object, and who may do what with it
//	grant.go       GRANT and REVOKE on such a list
//	role.go        a role, its attributes and memberships
//	passwords.go   which roles have ever had a password
//	state.go       all roles at one time, and a Change that leads to the next State
//	limits.go      how large roles may be, and the quotas that a superuser can set
//	actor.go       a role with all that it may do: what a session asks for each statement
//	edit*.go       the statements, each of which makes a Change
//
// The package has no I/O, clock or chance. The meaning of a statement, and its errors, are
// PostgreSQL 15's.
package rights
