package rights

import (
	"fmt"
	"strings"

	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/quote"
)

// RoleOptions are the options of CREATE and ALTER ROLE. A field that is nil or 0 leaves its property unchanged.
type RoleOptions struct {
	Set, Clear      Attributes
	ConnectionLimit *int
	ValidUntil      *Expiry
	Verifier        *string  // "" removes the password
	EmptyPassword   bool     // Verifier is "" because the password is empty, and not because it is NULL
	In              []string // the new role becomes a member of these
	Members, Admins []string // these become members of the role, the latter with the admin option
}

// CreateRole is CREATE ROLE.
func (e *Edit) CreateRole(name string, o RoleOptions) error {
	switch {
	case e.By.super:
	case o.Set.Has(Superuser):
		return errorf(Denied, "must be superuser to create superusers")
	case o.Set.Has(Replication):
		return errorf(Denied, "must be superuser to create replication users")
	case o.Set.Has(BypassRLS):
		return errorf(Denied, "must be superuser to create bypassrls users")
	case !e.By.Role.Has(CreateRole):
		return errorf(Denied, "permission denied to create role")
	}
	if err := e.nameFree(name); err != nil {
		return err
	}
	r := Role{OID: e.now.Last + 1, Name: name, Attributes: Inherit, ConnectionLimit: NoLimit}
	if err := r.setOptions(o); err != nil {
		return err
	}
	e.edit(Change{Last: r.OID, Roles: []Role{r}})
	for _, group := range o.In {
		if err := e.GrantRoles(Membering{Roles: []string{group}, Members: []string{name}}); err != nil {
			return err
		}
	}
	return e.addMembers(name, o)
}

func (e *Edit) addMembers(role string, o RoleOptions) error {
	err := e.GrantRoles(Membering{Roles: []string{role}, Members: o.Members})
	if err == nil {
		err = e.GrantRoles(Membering{Roles: []string{role}, Members: o.Admins, Admin: true})
	}
	return err
}

// nameFree returns an error if a name is reserved, or belongs to an existing role.
func (e *Edit) nameFree(name string) error {
	if err := checkReserved(name, `Role names starting with "pg_" are reserved.`); err != nil {
		return err
	}
	if _, exists := e.now.ByName(name); exists {
		return errorf(RoleExists, "role \"%s\" already exists", name)
	}
	return nil
}

func checkReserved(name, detail string) error {
	if strings.HasPrefix(name, "pg_") {
		return errorf(ReservedName, "role name \"%s\" is reserved", name).withDetail(detail)
	}
	return nil
}

func (r *Role) setOptions(o RoleOptions) error {
	r.Attributes = r.Attributes&^o.Clear | o.Set
	if o.ConnectionLimit != nil {
		if *o.ConnectionLimit < NoLimit {
			return errorf(BadValue, "invalid connection limit: %d", *o.ConnectionLimit)
		}
		r.ConnectionLimit = *o.ConnectionLimit
	}
	if o.ValidUntil != nil {
		r.ValidUntil = *o.ValidUntil
	}
	if o.Verifier != nil {
		return r.setPassword(o)
	}
	return nil
}

// role finds a role by its name.
func (e *Edit) role(name string) (*Role, error) {
	r, ok := e.now.ByName(name)
	if !ok {
		return nil, errorf(NoRole, "role \"%s\" does not exist", name)
	}
	return r, nil
}

// AlterRole is ALTER ROLE with options.
func (e *Edit) AlterRole(name string, o RoleOptions) error {
	if err := checkReserved(name, "Cannot alter reserved roles."); err != nil {
		return err
	}
	old, err := e.role(name)
	if err != nil {
		return err
	}
	if err := e.mayAlter(old, o); err != nil {
		return err
	}
	// Removing SUPERUSER affects every stream. The role is not named in that case, which puts all streams in the
	// Scope.
	if !o.Clear.Has(Superuser) {
		e.namedRoles = append(e.namedRoles, old.OID)
	}
	r := *old
	if err := r.setOptions(o); err != nil {
		return err
	}
	if r.OID == Bootstrap && !r.Has(Superuser) {
		return errorf(NotHere, "permission denied to alter role").withDetail("The bootstrap user must have the SUPERUSER attribute.")
	}
	if o.Verifier != nil && e.locksWalleOut(&r) {
		return errRemovesWallePassword()
	}
	e.edit(Change{Roles: []Role{r}})
	return e.addMembers(name, o)
}

// mayAlter returns an error if the acting role may not make these changes. Every role may change its own
// password.
func (e *Edit) mayAlter(r *Role, o RoleOptions) error {
	changed := o.Set | o.Clear
	switch {
	case e.By.super:
		return nil
	case r.Has(Superuser) || changed.Has(Superuser):
		return errorf(Denied, "must be superuser to alter superuser roles or change superuser attribute")
	case r.Has(Replication) || changed.Has(Replication):
		return errorf(Denied, "must be superuser to alter replication roles or change replication attribute")
	case changed.Has(BypassRLS):
		return errorf(Denied, "must be superuser to change bypassrls attribute")
	case e.By.Role.Has(CreateRole):
		return nil
	}
	ownPassword := r.OID == e.By.Role.OID && o.Verifier != nil
	if !ownPassword || changed != 0 || o.ConnectionLimit != nil || o.ValidUntil != nil || o.Members != nil {
		return errorf(Denied, "permission denied")
	}
	return nil
}

// SetRole is ALTER ROLE … SET. setting is "name=value", with the name as it is stored. The caller checks that the acting
// role may change that parameter.
func (e *Edit) SetRole(name, setting string) error {
	parameter, _, _ := strings.Cut(setting, "=")
	r, err := e.withSettings(name, func(known string) bool { return !strings.EqualFold(known, parameter) })
	if err == nil {
		r.Settings = append(r.Settings, setting)
		err = r.checkSettings()
	}
	if err == nil {
		e.edit(Change{Roles: []Role{r}})
	}
	return err
}

// ResetRole is ALTER ROLE … RESET. The function keep is called with the name of each stored parameter. It must return
// true for the parameters that the acting role may not change.
func (e *Edit) ResetRole(name string, keep func(parameter string) bool) error {
	r, err := e.withSettings(name, keep)
	if err == nil {
		e.edit(Change{Roles: []Role{r}})
	}
	return err
}

// withSettings returns a copy of a role with only the settings for which keep returns true. It fails if the acting
// role may not change the role's settings.
func (e *Edit) withSettings(name string, keep func(parameter string) bool) (Role, error) {
	old, err := e.role(name)
	if err != nil {
		return Role{}, err
	}
	switch {
	case e.By.super, old.OID == e.By.Role.OID:
	case old.Has(Superuser):
		return Role{}, errorf(Denied, "must be superuser to alter superusers")
	case !e.By.Role.Has(CreateRole):
		return Role{}, errorf(Denied, "permission denied")
	}
	r := *old
	r.Settings = nil
	for _, s := range old.Settings {
		if parameter, _, _ := strings.Cut(s, "="); keep(parameter) {
			r.Settings = append(r.Settings, s)
		}
	}
	return r, nil
}

// RenameRole is ALTER ROLE … RENAME.
func (e *Edit) RenameRole(name, to string) error {
	old, err := e.role(name)
	if err != nil {
		return err
	}
	if old.OID == e.By.Role.OID {
		return errorf(NotHere, "current user cannot be renamed")
	}
	if old.OID == e.SessionUser {
		return errorf(NotHere, "session user cannot be renamed")
	}
	if err := checkReserved(name, `Role names starting with "pg_" are reserved.`); err != nil {
		return err
	}
	if err := e.nameFree(to); err != nil {
		return err
	}
	switch {
	case e.By.super:
	case old.Has(Superuser):
		return errorf(Denied, "must be superuser to rename superusers")
	case !e.By.Role.Has(CreateRole):
		return errorf(Denied, "permission denied to rename role")
	}
	if old.OID == Bootstrap {
		return errorf(NotHere, "permission denied to rename role").withDetail("The bootstrap user keeps its name.")
	}
	r := *old
	r.Name = to
	e.edit(Change{Roles: []Role{r}})
	// A stream's record in the archive contains the names of roles. Setting the access again causes the record to be
	// rewritten.
	for s := range e.all() {
		if s.RefersTo(r.OID) {
			e.access[s.ID] = s.Access
		}
	}
	return nil
}

// DropRoles is DROP ROLE.
func (e *Edit) DropRoles(names []string, ifExists bool) error {
	if !e.By.Role.Has(CreateRole) && !e.By.super {
		return errorf(Denied, "permission denied to drop role")
	}
	for _, name := range names {
		r, exists := e.now.ByName(name)
		if !exists && ifExists {
			e.tell(Told, "role \"%s\" does not exist, skipping", name)
			continue
		}
		if !exists {
			return errorf(NoRole, "role \"%s\" does not exist", name)
		}
		if err := e.mayDrop(r); err != nil {
			return err
		}
		e.namedRoles = append(e.namedRoles, r.OID)
		e.edit(Change{Dropped: []OID{r.OID}})
		if r.HasHadPassword() {
			e.refuseUnknownNames()
		}
	}
	return nil
}

func (e *Edit) mayDrop(r *Role) error {
	switch {
	case r.OID == e.By.Role.OID:
		return errorf(InUse, "current user cannot be dropped")
	case r.OID == e.SessionUser:
		return errorf(InUse, "session user cannot be dropped")
	case r.Has(Superuser) && !e.By.super:
		return errorf(Denied, "must be superuser to drop superusers")
	case r.OID < FirstOID:
		return errorf(Needed, "cannot drop role %s because it is required by the database system", r.Name)
	}
	if uses := e.uses(r.OID); len(uses) > 0 {
		return errorf(Needed, "role \"%s\" cannot be dropped because some objects depend on it", r.Name).withDetail(lines(uses))
	}
	return nil
}

// usesMax is how many objects an error lists.
const usesMax = 100

func lines(uses []string) string {
	if more := len(uses) - usesMax; more > 0 {
		uses = append(uses[:usesMax:usesMax], "and "+plural.Count(more, "other object", "other objects"))
	}
	return strings.Join(uses, "\n")
}

// uses lists what belongs to a role, or has a grant to or from it.
func (e *Edit) uses(role OID) (list []string) {
	add := func(a *Access, what string) {
		switch {
		case a.Owner == role:
			list = append(list, "owner of "+quote.Line(what))
		case a.RefersTo(role):
			list = append(list, "privileges for "+quote.Line(what))
		}
	}
	add(&e.now.Schema, "schema public")
	add(&e.now.Database, "database "+databaseName)
	hidden := false
	for s := range e.all() {
		switch {
		case !e.sees(&s):
			hidden = hidden || s.Access.RefersTo(role)
		case s.Consumer:
			add(&s.Access, "consumer "+s.Name)
		default:
			add(&s.Access, "table "+s.Name)
		}
	}
	if hidden { // one line stands for all hidden objects, so that it does not reveal their number
		list = append(list, "tables that you may not see")
	}
	for _, d := range e.now.defaults {
		what := "default privileges on new " + d.Kind.plural() + " belonging to role " + e.nameOf(d.Role)
		if d.Public {
			what += " in schema public"
		}
		add(&Access{Owner: d.Role, ACL: d.ACL}, what)
	}
	return list
}

func (k Kind) plural() string {
	switch k {
	case Sequences:
		return "sequences"
	case Functions:
		return "functions"
	case Types:
		return "types"
	case Schemas:
		return "schemas"
	}
	return "relations"
}

func (e *Edit) nameOf(role OID) string {
	r, ok := e.now.ByOID(role)
	if !ok {
		return fmt.Sprintf("unknown (OID=%d)", role)
	}
	return r.Name
}
