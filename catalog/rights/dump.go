package rights

import (
	"slices"
	"strings"
)

// Dump is a State as a backup keeps it. It refers to roles by name, because their OIDs differ between clusters.
// The names of the fields are part of the backup format.
type Dump struct {
	Roles    []RoleDump // all but the predefined pg_ roles
	Schema   AccessDump
	Database AccessDump
	Defaults []DefaultDump `json:",omitempty"`
}

// RoleDump is a Role in a Dump.
type RoleDump struct {
	Name            string
	Attributes      Attributes
	ConnectionLimit int
	ValidUntil      Expiry           `json:",omitzero"`
	Verifier        string           `json:",omitempty"`
	Settings        []string         `json:",omitempty"`
	MemberOf        []MembershipDump `json:",omitempty"`
}

// MembershipDump is a Membership in a Dump.
type MembershipDump struct {
	Role    string
	Grantor string `json:",omitempty"` // "" if that role was dropped
	Admin   bool   `json:",omitempty"`
}

// AccessDump is an Access in a Dump.
type AccessDump struct {
	Owner string
	ACL   []ItemDump `json:",omitzero"` // nil and empty differ, as in Access
}

// ItemDump is an Item in a Dump.
type ItemDump struct {
	Grantee    string `json:",omitempty"` // "" is PUBLIC
	Grantor    string
	Privileges Privileges
	Grantable  Privileges `json:",omitempty"`
}

// DefaultDump is a Default in a Dump. Its Owner is the role whose new objects get the privileges.
type DefaultDump struct {
	AccessDump
	Kind   Kind
	Public bool `json:",omitempty"`
}

// Dump returns all of s, including the password verifiers.
func (s *State) Dump() *Dump {
	d := &Dump{Schema: s.DumpAccess(s.Schema), Database: s.DumpAccess(s.Database)}
	for _, r := range s.roles {
		if !strings.HasPrefix(r.Name, "pg_") {
			d.Roles = append(d.Roles, s.dumpRole(r))
		}
	}
	for _, def := range s.defaults {
		d.Defaults = append(d.Defaults, DefaultDump{s.DumpAccess(Access{def.Role, def.ACL}), def.Kind, def.Public})
	}
	return d
}

func (s *State) dumpRole(r *Role) RoleDump {
	d := RoleDump{Name: r.Name, Attributes: r.Attributes, ConnectionLimit: r.ConnectionLimit,
		ValidUntil: r.ValidUntil, Verifier: r.Verifier, Settings: r.Settings}
	for _, m := range r.MemberOf {
		d.MemberOf = append(d.MemberOf, MembershipDump{s.dumpName(m.Role), s.dumpName(m.Grantor), m.Admin})
	}
	return d
}

// DumpAccess converts an Access to an AccessDump, using the names that the roles have in s.
func (s *State) DumpAccess(a Access) AccessDump {
	d := AccessDump{Owner: s.dumpName(a.Owner)}
	if a.ACL != nil {
		d.ACL = make([]ItemDump, len(a.ACL))
	}
	for i, item := range a.ACL {
		d.ACL[i] = ItemDump{s.dumpName(item.Grantee), s.dumpName(item.Grantor), item.Privileges, item.Grantable}
	}
	return d
}

func (s *State) dumpName(role OID) string {
	if r, ok := s.ByOID(role); ok {
		return r.Name
	}
	return ""
}

// RefersTo reports whether the object belongs to a role, or has a grant to or from it.
func (a *AccessDump) RefersTo(role string) bool {
	return a.Owner == role ||
		slices.ContainsFunc(a.ACL, func(i ItemDump) bool { return i.Grantee == role || i.Grantor == role })
}

// LoadAccess is the inverse of DumpAccess, for an object of the given kind. If the owner does not exist in s, the role
// heir becomes the owner. Grants to or from other roles that do not exist are left out. The result missing lists the
// names of all roles that do not exist.
func (s *State) LoadAccess(kind Kind, d AccessDump, heir OID) (a Access, missing []string) {
	find := func(name string) (OID, bool) {
		if r, ok := s.ByName(name); ok {
			return r.OID, true
		}
		if !slices.Contains(missing, name) {
			missing = append(missing, name)
		}
		return heir, name == d.Owner
	}
	a.Owner, _ = find(d.Owner)
	if d.ACL != nil {
		a.ACL = ACL{}
	}
	for _, i := range d.ACL {
		item := Item{Privileges: i.Privileges & kind.All(), Grantable: i.Grantable & kind.All()}
		var known bool
		if item.Grantor, known = find(i.Grantor); known && i.Grantee != "" {
			item.Grantee, known = find(i.Grantee)
		}
		if known {
			a.ACL = a.ACL.with(item)
		}
	}
	return a, missing
}
