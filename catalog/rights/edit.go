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

// Edit is what a statement does to roles and rights, before it becomes a Change. Each method does
// what a statement says, or returns an *Error. After an error the Edit is of no use.
type Edit struct {
	By          *Actor   // the role whose statement it is
	SessionUser OID      // the role that has become By with SET ROLE; at first By itself
	Notices     []*Error // what the client is told besides the result
	// WithoutCertificates: clients of the statement's node can prove their role only with a password.
	WithoutCertificates bool

	base    *State
	now     *State
	streams StreamList
	access  map[replication.StreamID]Access // what has changed

	namedStreams []replication.StreamID // see Scope
	namedRoles   []OID                  // likewise
}

// NewEdit begins an edit by a role of s.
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

// GroupByAccess returns the Streams of a Change. Those with the same access share it.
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

// find finds a stream, with what the edit has changed.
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

// all yields the streams with what the edit has changed.
func (e *Edit) all() iter.Seq[Stream] {
	return func(yield func(Stream) bool) {
		for s := range e.streams.All() {
			if !yield(e.current(s)) {
				return
			}
		}
	}
}
