package rights

import (
	"reflect"
)

// Restore adds the roles of a dump that do not exist in the cluster, with their memberships and grants, and returns
// their names. An existing role stays as it is. The role walle, and the access to the schema and the database, are
// replaced only if they are still as in a new cluster. So a second call changes nothing.
//
// With onlyMissing, Restore replaces nothing at all. That is for restoring into the cluster that the dump was taken
// from. In that cluster, a deliberate REVOKE may have made a privilege look as it does in a new cluster.
func (e *Edit) Restore(d *Dump, onlyMissing bool) (restored []string, err error) {
	if !e.By.super {
		return nil, errorf(Denied, "must be superuser to restore roles")
	}
	if restored, err = e.restoreRoles(d.Roles, onlyMissing); err != nil {
		return nil, err
	}
	if !onlyMissing && d.hasHadPasswords() && !e.now.HasHadPasswords() {
		e.refuseUnknownNames()
	}
	added := make(map[OID]bool)
	for _, name := range restored {
		r, _ := e.now.ByName(name)
		added[r.OID] = r.OID != Bootstrap
	}
	if err := e.restoreMemberships(d.Roles, added); err != nil {
		return nil, err
	}
	initial, schema, database := Initial(), e.now.Schema, e.now.Database
	schema = e.restoredAccess(Schemas, schema, d.Schema, added, !onlyMissing && schema.same(&initial.Schema))
	database = e.restoredAccess(Databases, database, d.Database, added,
		!onlyMissing && database.same(&initial.Database))
	e.edit(Change{Schema: &schema, Database: &database})
	return restored, e.restoreDefaults(d.Defaults, added, onlyMissing)
}

// nameMax is the maximum length of a role's name in bytes, as in PostgreSQL.
const nameMax = 63

func (e *Edit) restoreRoles(roles []RoleDump, onlyMissing bool) (restored []string, err error) {
	c := Change{Last: e.now.Last}
	seen := make(map[string]bool)
	for _, d := range roles {
		if d.Name == "" || len(d.Name) > nameMax || seen[d.Name] || d.ConnectionLimit < NoLimit {
			return nil, errorf(BadValue, "invalid role \"%s\"", d.Name)
		}
		if err := checkReserved(d.Name, `Role names starting with "pg_" are reserved.`); err != nil {
			return nil, err
		}
		seen[d.Name] = true
		r := Role{Name: d.Name, Attributes: d.Attributes, ConnectionLimit: d.ConnectionLimit,
			ValidUntil: d.ValidUntil, Verifier: d.Verifier, Settings: d.Settings}
		switch old, exists := e.now.ByName(d.Name); {
		case !exists:
			c.Last++
			r.OID = c.Last
		case !onlyMissing && e.now.asInitially(old) && !sameRole(e.now.dumpRole(old), d):
			r.OID, r.Attributes = Bootstrap, r.Attributes|Superuser|(old.Attributes&RefusesUnknownNames)
			if e.locksWalleOut(&r) {
				return nil, errRestoresNoWallePassword()
			}
		default:
			continue
		}
		c.Roles, restored = append(c.Roles, r), append(restored, d.Name)
	}
	e.edit(c)
	return restored, nil
}

// asInitially reports whether r is the role walle as a new cluster has it.
func (s *State) asInitially(r *Role) bool {
	return sameRole(s.dumpRole(r), Initial().dumpRole(Initial().Walle()))
}

// sameRole compares two roles. It ignores RefusesUnknownNames, which says nothing about the role itself.
func sameRole(a, b RoleDump) bool {
	a.Attributes &^= RefusesUnknownNames
	b.Attributes &^= RefusesUnknownNames
	return reflect.DeepEqual(a, b)
}

// restoreMemberships grants the memberships in which an added role is the group or the member.
func (e *Edit) restoreMemberships(roles []RoleDump, added map[OID]bool) error {
	for _, d := range roles {
		member, _ := e.now.ByName(d.Name)
		for _, m := range d.MemberOf {
			group, exists := e.now.ByName(m.Role)
			if !exists || !added[group.OID] && !added[member.OID] {
				continue
			}
			grant := Membering{Roles: []string{m.Role}, Members: []string{d.Name}, Admin: m.Admin}
			if _, exists := e.now.ByName(m.Grantor); exists {
				grant.GrantedBy = m.Grantor
			}
			if err := e.GrantRoles(grant); err != nil {
				return err
			}
		}
	}
	return nil
}

// restoredAccess returns the access that the dump records, if the parameter replace is true. Otherwise it returns the
// present access, plus the dump's grants to the added roles.
func (e *Edit) restoredAccess(kind Kind, present Access, d AccessDump, added map[OID]bool, replace bool) Access {
	dumped, _ := e.now.LoadAccess(kind, d, present.Owner)
	if replace {
		return dumped
	}
	for _, item := range dumped.WithOwner(present.Owner).ACL {
		if added[item.Grantee] {
			present.ACL = present.List(kind).with(item)
		}
	}
	return present
}

func (e *Edit) restoreDefaults(defaults []DefaultDump, added map[OID]bool, onlyMissing bool) error {
	for _, d := range defaults {
		owner, exists := e.now.ByName(d.Owner)
		if !exists || d.Kind.All() == 0 {
			return errorf(BadValue, "invalid default privileges of role \"%s\"", d.Owner)
		}
		def := Default{Role: owner.OID, Kind: d.Kind, Public: d.Public}
		present, _ := e.now.defaultOf(def)
		replace := added[owner.OID] || !onlyMissing && present == nil
		def.ACL = e.restoredAccess(d.Kind, Access{owner.OID, present}, d.AccessDump, added, replace).ACL
		e.edit(Change{Defaults: []Default{def}})
	}
	return nil
}
