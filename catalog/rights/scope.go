package rights

import (
	"maps"
	"slices"

	"github.com/walle-log/walle/replication"
)

// Scope is the set of streams and consumers on which a statement may have taken privileges away. It is computed from
// what the statement names, and not only from what it changes, because the statement may be the retry of an earlier
// one whose change has not reached all nodes.
//
// A statement that names neither a stream nor a role has every stream in its scope. That includes a repeated DROP
// OWNED or DROP ROLE IF EXISTS, because no record remains of what the first statement took away.
type Scope struct {
	streams []replication.StreamID
	roles   []OID  // the scope includes all streams that these roles could use; Public means every stream
	before  *State // the rights before the statement
}

// Scope returns the scope of what the edit has done so far.
func (e *Edit) Scope() Scope {
	return Scope{streams: slices.AppendSeq(slices.Clone(e.namedStreams), maps.Keys(e.access)), roles: e.namedRoles, before: e.base}
}

// HasAny reports whether any of the given streams is in the scope.
func (s Scope) HasAny(streams []Stream) bool {
	if len(streams) == 0 {
		return false
	}
	if len(s.streams)+len(s.roles) == 0 || slices.Contains(s.roles, Public) {
		return true
	}
	named := slices.Sorted(slices.Values(s.streams))
	actors := s.actors()
	return slices.ContainsFunc(streams, func(stream Stream) bool {
		_, isNamed := slices.BinarySearch(named, stream.ID)
		return isNamed || slices.ContainsFunc(actors, func(a *Actor) bool { return a.SeesStream(&stream.Access) })
	})
}

// actors returns the roles of the scope, and those that they could become with SET ROLE.
func (s Scope) actors() (list []*Actor) {
	for _, oid := range s.roles {
		if role, exists := s.before.ByOID(oid); exists {
			for _, reached := range s.before.reach(role, 0) {
				if a, ok := s.before.Actor(reached); ok {
					list = append(list, a)
				}
			}
		}
	}
	return list
}
