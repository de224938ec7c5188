package rights

import (
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"

	"github.com/walle-log/walle/replication"
)

// Stream is a stream as far as rights are concerned.
type Stream struct {
	ID   replication.StreamID
	Name string
	// Consumer is true for a consumer, whose only privilege is USAGE: see GrantConsumer.
	Consumer bool
	Access
}

// StreamList is the streams of a cluster at the time of a State.
type StreamList interface {
	// Find finds a stream by its name.
	Find(name string) (Stream, bool)
	// All yields the streams in the order of their names, and then the consumers.
	All() iter.Seq[Stream]
}

// Edit collects what a statement does to roles and rights, and turns that into a Change. It works on a private copy
// of the State. Each method carries out one SQL statement, or returns an *Error. After an error the Edit must be
// discarded.
type Edit struct {
	By          *Actor   // the role that runs the statement
	SessionUser OID      // the role before any SET ROLE; by default the same as By
	Notices     []*Error // notices and warnings for the client
	// WithoutCertificates says that the statement's node has no certificates, so clients can authenticate only with a
	// password.
	WithoutCertificates bool

	base    *State
	now     *State
	streams StreamList
	access  map[replication.StreamID]Access // the new access of each stream that the edit has changed

	namedStreams []replication.StreamID // see Scope
	namedRoles   []OID                  // see Scope
}

// NewEdit begins an edit of s on behalf of the given role.
func (s *State) NewEdit(by OID, streams StreamList) (*Edit, error) {
	actor, ok := s.Actor(by)
	if !ok {
		return nil, errorf(NoRole, "role with OID %d does not exist", by)
	}
	access := make(map[replication.StreamID]Access)
	return &Edit{By: actor, SessionUser: by, base: s, now: s, streams: streams, access: access}, nil
}

// SessionUserName returns the name that SESSION_USER stands for.
func (e *Edit) SessionUserName() string { return e.nameOf(e.SessionUser) }

// Change returns what has changed; ok is false if nothing has.
func (e *Edit) Change() (c Change, ok bool) {
	if e.now != e.base {
		c = e.now.Since(e.base)
	}
	c.Streams = GroupByAccess(e.access)
	return c, !reflect.DeepEqual(c, Change{})
}

// GroupByAccess returns the value for Change.Streams. Streams with the same access share one element.
func GroupByAccess(access map[replication.StreamID]Access) (list []StreamAccess) {
	groups := make(map[string]int)
	for _, id := range slices.Sorted(maps.Keys(access)) {
		a := access[id]
		key := fmt.Sprint(a.Owner, a.ACL == nil, a.ACL)
		i, known := groups[key]
		if !known {
			i = len(list)
			groups[key] = i
			list = append(list, StreamAccess{Access: a})
		}
		list[i].Streams = append(list[i].Streams, id)
	}
	return list
}

// edit applies a change to the state of the edit.
func (e *Edit) edit(c Change) { e.now = e.now.With(&c, e.now.Version) }

// find finds a stream by name, with the edit's changes applied.
func (e *Edit) find(name string) (Stream, bool) {
	s, ok := e.streams.Find(name)
	return e.current(s), ok
}

func (e *Edit) current(s Stream) Stream {
	if a, ok := e.access[s.ID]; ok {
		s.Access = a
	}
	return s
}

// all yields all streams, with the edit's changes applied.
func (e *Edit) all() iter.Seq[Stream] {
	return func(yield func(Stream) bool) {
		for s := range e.streams.All() {
			if !yield(e.current(s)) {
				return
			}
		}
	}
}
