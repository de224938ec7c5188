package rights

import (
	"slices"

	"github.com/walle-log/walle/internal/quote"
)

// Membering is GRANT role TO role, or REVOKE.
type Membering struct {
	Roles, Members []string
	Admin          bool   // WITH ADMIN OPTION; in a REVOKE, revoke only that option
	NoAdmin        bool   // WITH ADMIN FALSE: a member loses the option
	Inherit        bool   // WITH INHERIT TRUE
	GrantedBy      string // "" is the acting role
}

// each calls f for each pair of a role and a member, if the acting role may change that membership.
func (e *Edit) each(m Membering, f func(role, member *Role, by OID) error) error {
	by := e.By.Role
	if m.GrantedBy != "" {
		r, err := e.role(m.GrantedBy)
		if err != nil {
			return err
		}
		by = r
	}
	members := distinct(m.Members)
	for _, name := range distinct(m.Roles) {
		role, err := e.role(name)
		if err != nil {
			return err
		}
		if len(m.Members) > 0 {
			if err := e.mayAddTo(role); err != nil {
				return err
			}
		}
		if by != e.By.Role && !e.By.super {
			return errorf(Denied, "must be superuser to set grantor")
		}
		for _, name := range members {
			member, err := e.role(name)
			if err == nil {
				err = f(role, member, by.OID)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// mayAddTo returns an error if the acting role may not change who is a member of r.
func (e *Edit) mayAddTo(r *Role) error {
	switch {
	case e.By.super:
		return nil
	case r.Has(Superuser):
		return errorf(Denied, "must be superuser to alter superusers")
	case e.By.Role.Has(CreateRole), e.By.MayGrantRole(r.OID):
		return nil
	}
	return errorf(Denied, "must have admin option on role \"%s\"", r.Name)
}

// GrantRoles is GRANT role TO role.
func (e *Edit) GrantRoles(m Membering) error {
	return e.each(m, func(role, member *Role, by OID) error {
		if role.OID == PgDatabaseOwner {
			return errorf(NotHere, "role \"%s\" cannot have explicit members", role.Name)
		}
		if slices.Contains(e.now.reach(role, 0), member.OID) {
			return errorf(BadGrant, "role \"%s\" is a member of role \"%s\"", role.Name, member.Name)
		}
		if m.Inherit && !member.Has(Inherit) {
			return errorf(NotHere, "option \"inherit\" of a membership is not supported for role \"%s\"", member.Name).
				withDetail("The role has NOINHERIT, which applies to all its memberships.").
				withHint("Leave the option out, or use ALTER ROLE " + quote.Name(member.Name) + " INHERIT.")
		}
		if old, is := member.Membership(role.OID); is && (old.Admin && !m.NoAdmin || old.Admin == m.Admin) {
			e.tell(Told, "role \"%s\" is already a member of role \"%s\"", member.Name, role.Name)
			return nil
		}
		e.edit(Change{Roles: []Role{*member.withMembership(Membership{Role: role.OID, Grantor: by, Admin: m.Admin})}})
		return nil
	})
}

// RevokeRoles is REVOKE role FROM role.
func (e *Edit) RevokeRoles(m Membering) error {
	return e.each(m, func(role, member *Role, _ OID) error {
		e.namedRoles = append(e.namedRoles, role.OID)
		old, is := member.Membership(role.OID)
		switch {
		case !is:
			e.tell(Warned, "role \"%s\" is not a member of role \"%s\"", member.Name, role.Name)
		case m.Admin:
			old.Admin = false
			e.edit(Change{Roles: []Role{*member.withMembership(old)}})
		default:
			e.edit(Change{Roles: []Role{*member.withoutMemberships([]OID{role.OID})}})
		}
		return nil
	})
}
