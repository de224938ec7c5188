package sql

import (
	"slices"
	"strings"
)

// HasObject is a statement that concerns a named object.
type HasObject interface {
	// Object is the name of the stream, role, node or other object, without quotes. Commas separate several names.
	Object() string
}

func (s *CreateStream) Object() string   { return s.Stream.Name }
func (s *AlterStream) Object() string    { return s.Stream.Name }
func (s *DropStream) Object() string     { return s.Stream.Name }
func (s *ClaimStream) Object() string    { return s.Stream.Name }
func (s *RenewStream) Object() string    { return s.Stream.Name }
func (s *ReleaseStream) Object() string  { return s.Stream.Name }
func (s *TrimStream) Object() string     { return s.Stream.Name }
func (s *TailStream) Object() string     { return s.Stream.Name }
func (s *Insert) Object() string         { return s.Stream.Name }
func (s *Listen) Object() string         { return s.Channel }
func (s *CreateRole) Object() string     { return s.Role }
func (s *AlterRole) Object() string      { return roleObjects(s.Role) }
func (s *SetRoleDefault) Object() string { return roleObjects(s.Role) }
func (s *RenameRole) Object() string     { return s.Role }
func (s *DropRole) Object() string       { return roleObjects(s.Roles...) }
func (s *GrantRole) Object() string      { return objects(s.Roles) }
func (s *AlterOwner) Object() string     { return s.Name }
func (s *ReassignOwned) Object() string  { return roleObjects(s.Roles...) }
func (s *DropOwned) Object() string      { return roleObjects(s.Roles...) }

// Object returns the stream that is copied, or the stream that COPY walle.restore creates.
func (s *Copy) Object() string {
	name := s.Stream.Name
	for _, o := range s.Options {
		if o.Name == "stream" && s.Stream.Schema == "walle" {
			name = o.Value
		}
	}
	return name
}

// Object returns the objects to which the privileges apply.
func (s *Grant) Object() string {
	names := slices.Clone(s.Names)
	for _, n := range s.Streams {
		names = append(names, n.Name)
	}
	return objects(names)
}

// Object returns the roles whose future objects get the privileges.
func (s *AlterDefaults) Object() string {
	if len(s.For) == 0 {
		return roleObjects(Role{As: RoleCurrent})
	}
	return roleObjects(s.For...)
}

func roleObjects(roles ...Role) string {
	names := make([]string, len(roles))
	for i, r := range roles {
		names[i] = [...]string{RoleNamed: r.Name, RoleCurrent: "current_user", RoleSession: "session_user"}[r.As]
	}
	return objects(names)
}

// objects lists each name once.
func objects(names []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")
}
