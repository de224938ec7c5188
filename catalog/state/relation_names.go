package state

import (
	"slices"

	"github.com/walle-log/walle/engine/api"
)

// Tools expect each name to occur once in pg_class. So no statement may give a stream the name of an index, or an
// index the name of a stream, or a new table's counter the name of another counter. Each statement checks that
// itself, but two statements may race, so from Version13 on the fold checks too.
//
// A restore may still bring in duplicate names. So the fold checks only the names that a change introduces.

// checkNames compares two descriptions of a stream, and returns an error if the change introduces a name that another
// relation already has. For a new stream, the older description is the zero Desc.
func (s *Snapshot) checkNames(op string, before, after *Desc) error {
	if s.cluster < Version13 || after.Consumer != nil {
		return nil
	}
	if after.Name != before.Name && has(s.indexNames, after.Name) {
		return errNameTaken(op, after.Name)
	}
	for _, name := range after.indexAndKeyNames() {
		if has(s.byName, name) && !slices.Contains(before.indexAndKeyNames(), name) {
			return errNameTaken(op, name)
		}
	}
	if counter := after.Schema.SequenceName(after.Name); before.ID == 0 && has(s.bySequence, counter) {
		return errNameTaken(op, counter)
	}
	return nil
}

// checkNewCounters returns an error if the counter of d has the same name as that of another table, and one of the two
// tables was created in the open transaction. s is that transaction's view of the catalog. A rename can cause such a
// clash, and the fold would then refuse the transaction's commit.
func (s *Snapshot) checkNewCounters(d *Desc) error {
	counter := d.Schema.SequenceName(d.Name)
	if ids, _ := s.bySequence.Get(counter); len(ids) > 1 && slices.ContainsFunc(ids, IsProvisional) {
		return errNameTaken("alter", counter)
	}
	return nil
}

func (d *Desc) indexAndKeyNames() (names []string) {
	for _, x := range d.Indexes {
		names = append(names, x.Name)
	}
	for _, k := range d.Schema.FurtherKeys() {
		names = append(names, k.Name)
	}
	return names
}

func errNameTaken(op, name string) error { return &api.Error{Op: op, Kind: api.KindExists, Name: name} }
