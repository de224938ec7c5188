package rights

// AlterDefaults is ALTER DEFAULT PRIVILEGES.
type AlterDefaults struct {
	For    []string // names of roles; empty means the acting role
	Public bool     // IN SCHEMA public
	Grant  Grant    // without objects
}

// AlterDefaults changes the privileges that are granted on the future objects of some roles.
func (e *Edit) AlterDefaults(a AlterDefaults) error {
	if a.Public && a.Grant.Kind == Schemas {
		return errorf(BadGrant, "cannot use IN SCHEMA clause when using GRANT/REVOKE ON SCHEMAS")
	}
	kind := objectNames[a.Grant.Kind]
	if a.Grant.Kind == Streams {
		kind = "relation"
	}
	m, err := e.meaning(a.Grant, kind)
	if err != nil {
		return err
	}
	roles := distinct(a.For)
	if len(roles) == 0 {
		roles = []string{e.By.Role.Name}
	}
	for _, name := range roles {
		r, err := e.role(name)
		if err != nil {
			return err
		}
		if !e.By.Is(r.OID) {
			return errorf(Denied, "must be member of role \"%s\"", name)
		}
		if err := e.alterDefault(Default{Role: r.OID, Kind: a.Grant.Kind, Public: a.Public}, m); err != nil {
			return err
		}
	}
	return nil
}

func (e *Edit) alterDefault(d Default, m *meant) error {
	old, set := e.now.defaultOf(d)
	if !set {
		old = d.builtIn()
	}
	access, err := e.now.granted(Access{Owner: d.Role, ACL: old}, d.Role, m.privileges, m)
	if err != nil {
		return err
	}
	e.edit(Change{Defaults: []Default{d.with(access.ACL)}})
	return nil
}

// builtIn returns the list that applies while d is not set. A default for schema public only adds to the general one.
func (d Default) builtIn() ACL {
	if d.Public {
		return ACL{}
	}
	return DefaultACL(d.Kind, d.Role)
}

// with returns d with another list. If acl equals the built-in list, the result has a nil ACL, which removes the
// Default. A Default that stayed would prevent a DROP of its role.
func (d Default) with(acl ACL) Default {
	d.ACL = acl
	if acl.equal(d.builtIn()) {
		d.ACL = nil
	}
	return d
}
