package rights

import "math/bits"

// granting changes one object's list for one statement. It is PostgreSQL's aclupdate.
type granting struct {
	state   *State
	kind    Kind
	access  Access // its ACL is never nil
	cascade bool
}

// grant adds an item.
func (g *granting) grant(item Item) error {
	if err := g.checkCircle(item); err != nil {
		return err
	}
	g.access.ACL = g.access.ACL.with(item)
	return nil
}

// revoke takes an item's privileges away. With cascade, it also takes what the grantee has granted to others by using
// those privileges.
func (g *granting) revoke(item Item) error {
	i := g.access.ACL.find(item)
	if i < 0 {
		return nil
	}
	lost := g.access.ACL[i].Grantable & item.Grantable
	g.access.ACL = g.access.ACL.without(item)
	if lost == 0 || item.Grantee == Public {
		return nil
	}
	return g.revokeFrom(item.Grantee, lost)
}

// revokeFrom revokes what a role has granted with the grant options that it has lost, unless it still has those
// options from another grant.
func (g *granting) revokeFrom(grantor OID, lost Privileges) error {
	if grantor == g.access.Owner {
		return nil // the owner always has the grant option
	}
	lost &^= g.grantable(grantor)
	if lost == 0 {
		return nil
	}
	for i := 0; i < len(g.access.ACL); i++ {
		item := g.access.ACL[i]
		if item.Grantor != grantor || item.Privileges&lost == 0 {
			continue
		}
		if !g.cascade {
			return errorf(Needed, "dependent privileges exist").withHint("Use CASCADE to revoke them too.")
		}
		if err := g.revoke(Item{Grantee: item.Grantee, Grantor: grantor, Privileges: lost, Grantable: lost}); err != nil {
			return err
		}
		i = -1 // the list may have lost other items, too
	}
	return nil
}

// checkCircle returns an error if a grant would give a grant option back to the role from which the grantor received
// it. Each of the two options would then support the other, and a REVOKE by the owner would remove neither.
func (g *granting) checkCircle(item Item) error {
	if item.Grantor == g.access.Owner || item.Grantable == 0 {
		return nil
	}
	without := granting{state: g.state, kind: g.kind, access: g.access, cascade: true}
	for i := 0; i < len(without.access.ACL); i++ {
		if has := without.access.ACL[i]; has.Grantee == item.Grantee && has.Grantable != 0 {
			if err := without.revoke(Item{Grantee: has.Grantee, Grantor: has.Grantor, Grantable: has.Grantable}); err != nil {
				return err
			}
			i = -1
		}
	}
	if item.Grantable&^without.grantable(item.Grantor) != 0 {
		return errorf(BadGrant, "grant options cannot be granted back to your own grantor")
	}
	return nil
}

func (g *granting) grantable(role OID) Privileges {
	a, ok := g.state.Actor(role)
	if !ok {
		return 0
	}
	return a.Grantable(g.kind, &g.access)
}

// grantor chooses the role in whose name the actor grants p. Among the roles whose privileges the actor has, that is
// the one with the most grant options for p. Only the roles that precede the object's owner in a.nearest are
// considered.
func (a *Actor) grantor(on *Access, p Privileges) (as OID, options Privileges) {
	for _, role := range a.nearest {
		if role == on.Owner {
			break
		}
		own := Privileges(0)
		for _, item := range on.ACL {
			if item.Grantee == role {
				own |= item.Grantable
			}
		}
		own &= p
		if bits.OnesCount(uint(own)) > bits.OnesCount(uint(options)) {
			as, options = role, own
		}
	}
	return as, options
}
