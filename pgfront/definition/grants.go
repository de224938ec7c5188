package definition

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/internal/quote"
)

// roles prints the privileges of a cluster's roles.
type roles struct{ *rights.State }

func (r roles) name(oid rights.OID) string {
	if oid == rights.Public {
		return "PUBLIC"
	}
	if role, ok := r.ByOID(oid); ok {
		return quote.Name(role.Name)
	}
	return fmt.Sprintf(`"%d"`, oid) // as in an ACL
}

// granting is a GRANT or a REVOKE.
type granting struct {
	text    string
	grantor rights.OID
}

// grants returns the statements that turn the initial privileges on an object into the present ones.
func (r roles) grants(object string, owner rights.OID, initial, present rights.ACL) (statements []granting) {
	for _, item := range initial {
		if lost := item.Privileges &^ privilegesLike(item, present); lost != 0 {
			statements = append(statements, granting{fmt.Sprintf("REVOKE %v ON %s FROM %s", lost, object, r.name(item.Grantee)), owner})
		}
	}
	for _, item := range r.inGrantOrder(owner, present) {
		grant := func(privileges rights.Privileges, option string) {
			text := fmt.Sprintf("GRANT %v ON %s TO %s%s", privileges, object, r.name(item.Grantee), option)
			if item.Grantor != owner { // the grant must end when its grantor loses the option
				text = "SET ROLE " + r.name(item.Grantor) + "; " + text + "; RESET ROLE"
			}
			if privileges != 0 {
				statements = append(statements, granting{text, item.Grantor})
			}
		}
		grant(item.Privileges&^item.Grantable&^privilegesLike(item, initial), "")
		grant(item.Grantable, " WITH GRANT OPTION")
	}
	return statements
}

// privilegesLike returns the privileges in acl that have the same grantor and grantee as item.
func privilegesLike(item rights.Item, acl rights.ACL) rights.Privileges {
	for _, other := range acl {
		if other.Grantee == item.Grantee && other.Grantor == item.Grantor {
			return other.Privileges
		}
	}
	return 0
}

// inGrantOrder sorts an ACL by the names of the roles, except that a role gets a grant option before it uses that
// option.
func (r roles) inGrantOrder(owner rights.OID, acl rights.ACL) (ordered rights.ACL) {
	waiting := slices.SortedFunc(slices.Values(acl), func(a, b rights.Item) int {
		return cmp.Or(cmp.Compare(r.name(a.Grantee), r.name(b.Grantee)), cmp.Compare(r.name(a.Grantor), r.name(b.Grantor)))
	})
	grantable := make(map[rights.OID]rights.Privileges)
	isReady := func(item rights.Item) bool {
		return item.Grantor == owner || item.Privileges&^grantable[item.Grantor] == 0
	}
	for len(waiting) > 0 {
		i := max(slices.IndexFunc(waiting, isReady), 0)
		grantable[waiting[i].Grantee] |= waiting[i].Grantable
		ordered = append(ordered, waiting[i])
		waiting = slices.Delete(waiting, i, i+1)
	}
	return ordered
}

// defaultGrants returns the ALTER DEFAULT PRIVILEGES statements for streams. There are no objects of other kinds.
func (r roles) defaultGrants() (statements []granting) {
	for _, d := range r.Defaults() {
		if d.Kind != rights.Streams {
			continue
		}
		prefix, initial := "ALTER DEFAULT PRIVILEGES FOR ROLE "+r.name(d.Role)+" ", rights.DefaultACL(d.Kind, d.Role)
		if d.Public {
			prefix, initial = prefix+"IN SCHEMA public ", nil
		}
		for _, g := range r.grants("TABLES", d.Role, initial, d.ACL) {
			statements = append(statements, granting{prefix + g.text, d.Role})
		}
	}
	slices.SortFunc(statements, func(a, b granting) int { return cmp.Compare(a.text, b.text) })
	return statements
}
