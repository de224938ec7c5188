package rights

import (
	"slices"
	"time"
)

// OID identifies a role. An OID is never reused.
type OID uint32

const (
	// Public stands for every role in an ACL.
	Public OID = 0
	// Bootstrap is the role walle: a superuser, which owns all streams that were made before there
	// were roles, and cannot be dropped.
	Bootstrap OID = 10
	// FirstOID is the lowest OID that CREATE ROLE assigns.
	FirstOID OID = 16384
)

// BootstrapName is the name of the role Bootstrap.
const BootstrapName = "walle"

// The predefined roles. They have PostgreSQL's OIDs.
const (
	PgMonitor         OID = 3373
	PgReadAllSettings OID = 3374
	PgReadAllStats    OID = 3375
	PgStatScanTables  OID = 3377
	PgSignalBackend   OID = 4200
	PgDatabaseOwner   OID = 6171 // the owner of the database is its only member
	PgReadAllData     OID = 6181 // reads all streams
	PgWriteAllData    OID = 6182 // appends to all streams
)

// Role is a role. It is never changed in place.
type Role struct {
	OID  OID
	Name string
	Attributes
	ConnectionLimit int // sessions on each node; NoLimit: any number
	ValidUntil      Expiry
	// Verifier is the SCRAM verifier of the password, in PostgreSQL's format; "" if there is none.
	Verifier string
	Settings []string     // "name=value", from ALTER ROLE … SET
	MemberOf []Membership // in the order of the roles' OIDs
}

// NoLimit is the value of a ConnectionLimit or a quota that is not set.
const NoLimit = -1

// Attributes is a set of the attributes of a role.
type Attributes uint16

const (
	Superuser Attributes = 1 << iota
	Inherit              // has the privileges of the roles of which it is a member
	CreateRole
	CreateDB // stored, but has no effect
	Login
	Replication // may use replication slots
	BypassRLS   // stored, but has no effect

	// These two attributes are internal. No statement sets them by name, and none clears them: see passwords.go.
	PasswordRemoved     // a password of the role was removed, or was empty
	RefusesUnknownNames // only on Bootstrap: a role that had a password has been dropped
)

// Has reports whether all of the given attributes are set.
func (a Attributes) Has(all Attributes) bool { return a&all == all }

// Membership makes a role a member of another.
type Membership struct {
	Role    OID
	Grantor OID
	Admin   bool // the member may grant the role to others
}

// Expiry is the time at which a password expires. The zero value means never.
type Expiry struct {
	Set bool
	// At is in microseconds since 2000, as PostgreSQL counts them. The greatest and the lowest
	// number are infinity and -infinity.
	At int64
}

// year2000 is the epoch of Expiry.At.
var year2000 = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// Passed reports whether the password has expired at the given time.
func (e Expiry) Passed(now time.Time) bool {
	return e.Set && e.At <= now.UnixMicro()-year2000.UnixMicro()
}

// Membership returns the role's direct membership in another role, if it has one.
func (r *Role) Membership(of OID) (Membership, bool) {
	i, ok := r.membershipAt(of)
	if !ok {
		return Membership{}, false
	}
	return r.MemberOf[i], true
}

func (r *Role) membershipAt(of OID) (int, bool) {
	return slices.BinarySearchFunc(r.MemberOf, of, func(m Membership, of OID) int { return int(m.Role) - int(of) })
}

// withMembership returns a copy of the role with a membership added or replaced.
func (r *Role) withMembership(m Membership) *Role {
	to := *r
	i, replaces := r.membershipAt(m.Role)
	if replaces {
		to.MemberOf = slices.Clone(r.MemberOf)
		to.MemberOf[i] = m
	} else {
		to.MemberOf = slices.Insert(slices.Clone(r.MemberOf), i, m)
	}
	return &to
}

// withoutMemberships returns the role without its memberships in the given roles.
func (r *Role) withoutMemberships(in []OID) *Role {
	gone := func(m Membership) bool { return slices.Contains(in, m.Role) }
	if !slices.ContainsFunc(r.MemberOf, gone) {
		return r
	}
	to := *r
	to.MemberOf = slices.DeleteFunc(slices.Clone(r.MemberOf), gone)
	return &to
}

// predefined lists the roles that every cluster has.
func predefined() []*Role {
	all := Superuser | Inherit | CreateRole | CreateDB | Login | Replication | BypassRLS
	roles := []*Role{{OID: Bootstrap, Name: BootstrapName, Attributes: all, ConnectionLimit: NoLimit}}
	for _, r := range []struct {
		oid  OID
		name string
		of   []OID
	}{
		{PgMonitor, "pg_monitor", []OID{PgReadAllSettings, PgReadAllStats, PgStatScanTables}},
		{PgReadAllSettings, "pg_read_all_settings", nil},
		{PgReadAllStats, "pg_read_all_stats", nil},
		{PgStatScanTables, "pg_stat_scan_tables", nil},
		{PgSignalBackend, "pg_signal_backend", nil},
		{4544, "pg_checkpoint", nil},
		{4569, "pg_read_server_files", nil},
		{4570, "pg_write_server_files", nil},
		{4571, "pg_execute_server_program", nil},
		{PgDatabaseOwner, "pg_database_owner", nil},
		{PgReadAllData, "pg_read_all_data", nil},
		{PgWriteAllData, "pg_write_all_data", nil},
	} {
		role := &Role{OID: r.oid, Name: r.name, Attributes: Inherit, ConnectionLimit: NoLimit}
		for _, of := range r.of {
			role.MemberOf = append(role.MemberOf, Membership{Role: of, Grantor: Bootstrap})
		}
		roles = append(roles, role)
	}
	return roles
}
