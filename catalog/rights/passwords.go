package rights

import "slices"

// Whether a client can log in without authentication depends on the passwords that the cluster has ever had, and not
// on those that it has now (pgfront/login/rule.go). Otherwise an operator who removes a password, or drops its role,
// would let everybody in. So a statement that takes a password away records that fact in an attribute:
// PasswordRemoved on the role, or RefusesUnknownNames on walle if the role is dropped.
//
// Because these are ordinary attributes, they are stored wherever roles are: in entries, saved catalogs and backups.
// They need no cluster version. Release 0.11 preserves attributes that it does not know, and the fold only stores
// what the statement has computed. So the attributes take effect as soon as the statement runs on a node that knows
// them, even during a rolling upgrade.

// HasHadPassword reports whether the role has a password, or has had one. An expired or empty password counts.
func (r *Role) HasHadPassword() bool { return r.Verifier != "" || r.Has(PasswordRemoved) }

// Walle returns the role Bootstrap.
func (s *State) Walle() *Role {
	r, _ := s.ByOID(Bootstrap) // it cannot be dropped
	return r
}

// HasHadPasswords reports whether any role has ever had a password, including the roles that were dropped.
func (s *State) HasHadPasswords() bool {
	return s.Walle().Has(RefusesUnknownNames) || slices.ContainsFunc(s.roles, (*Role).HasHadPassword)
}

// hasHadPasswords is like State.HasHadPasswords, for the State that was dumped.
func (d *Dump) hasHadPasswords() bool {
	return slices.ContainsFunc(d.Roles, func(r RoleDump) bool {
		return r.Verifier != "" || r.Attributes&(PasswordRemoved|RefusesUnknownNames) != 0
	})
}

// setPassword gives the role the password of o, or removes its password.
func (r *Role) setPassword(o RoleOptions) error {
	if *o.Verifier == "" && (r.Verifier != "" || o.EmptyPassword) {
		r.Attributes |= PasswordRemoved
	}
	r.Verifier = *o.Verifier
	return checkVerifier(r.Verifier)
}

// refuseUnknownNames records that a role that no longer exists has had a password.
func (e *Edit) refuseUnknownNames() {
	walle := *e.now.Walle()
	walle.Attributes |= RefusesUnknownNames
	e.edit(Change{Roles: []Role{walle}})
}

// locksWalleOut reports whether r is a new state of the role walle in which it could no longer log in on the
// statement's node.
func (e *Edit) locksWalleOut(r *Role) bool {
	return e.WithoutCertificates && r.OID == Bootstrap && r.Verifier == "" && r.Has(PasswordRemoved)
}

func errRemovesWallePassword() *Error {
	return errorf(LocksOut, "the password of role \"%s\" cannot be removed or empty", BootstrapName).
		withDetail("This node has no certificates, so the role could never log in again.").
		withHint("Give it another password instead.")
}

func errRestoresNoWallePassword() *Error {
	return errorf(LocksOut, "the password of role \"%s\" was removed before the backup", BootstrapName).
		withDetail("This node has no certificates, so the restored role could never log in.").
		withHint("Run ALTER ROLE walle PASSWORD '…' in this cluster, and repeat the restore with that password.")
}
