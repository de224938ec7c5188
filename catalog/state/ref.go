package state

import (
	"errors"
	"fmt"
	"strings"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// Ref is the name of a stream or of a consumer. Streams and consumers have separate namespaces.
type Ref struct {
	Name     string
	Consumer bool
}

// Ref returns the name by which d is found.
func (d Desc) Ref() Ref { return Ref{Name: d.Name, Consumer: d.Consumer != nil} }

// consumerLabel is the prefix of a consumer's Label.
const consumerLabel = "consumer "

// Label names d in a list that has both streams and consumers.
func (d Desc) Label() string {
	if d.Consumer != nil {
		return consumerLabel + d.Name
	}
	if d.IsNameless() {
		return fmt.Sprintf(unknownName, d.ID)
	}
	return d.Name
}

// Named returns err with the name r filled in, unless err already contains a name. It is like api.Named.
func (r Ref) Named(err error) error {
	e, ok := errors.AsType[*api.Error](err)
	if !ok || e.Name != "" {
		return err
	}
	with := *e
	with.Name, with.Consumer = r.Name, r.Consumer
	return &with
}

// ErrorOf returns an error of the given kind about r.
func (r Ref) ErrorOf(op string, kind api.Kind) *api.Error {
	return &api.Error{Op: op, Kind: kind, Name: r.Name, Consumer: r.Consumer}
}

// Find finds a stream or a consumer.
func (s *Snapshot) Find(r Ref) (Desc, bool) { return found(s.namespace(r).Get(r.Name)) }

func (s *Snapshot) namespace(r Ref) sortedMap[string, *Desc] {
	if r.Consumer {
		return s.consumers
	}
	return s.byName
}

// DescribeAny describes any stream of which a node may keep a copy. That includes the system stream, nameless tables,
// and streams that the catalog has lost. The last two get a name that is made from the id.
func (s *Snapshot) DescribeAny(id replication.StreamID) Desc {
	d, _ := s.Describe(id)
	if d.Name == "" {
		d.ID, d.Name = id, fmt.Sprintf(unknownName, id)
	}
	return d
}

const unknownName = "(stream %d)"

// FindAny is the inverse of DescribeAny.
func (s *Snapshot) FindAny(name string) (id replication.StreamID, ok bool) {
	if d, ok := s.Stream(name); ok {
		return d.ID, true
	}
	if consumer, labelled := strings.CutPrefix(name, consumerLabel); labelled {
		d, ok := s.Consumer(consumer)
		return d.ID, ok
	}
	if name == SystemName {
		return replication.SystemStream, true
	}
	_, err := fmt.Sscanf(name, unknownName, &id)
	return id, err == nil && s.DescribeAny(id).Name == name
}
