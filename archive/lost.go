package archive

import (
	"errors"
	"fmt"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// errAbandoned returns the error for a read of an abandoned entry. It returns nil if entry id is not abandoned.
func errAbandoned(d state.Desc, id replication.EntryID) error {
	r, ok := d.Lost().At(id)
	if !ok {
		return nil
	}
	hint := fmt.Sprintf("Read from entry_id %d on", r.Last+1)
	if r.First > d.Extent().First {
		hint += fmt.Sprintf(", or up to %d", r.First-1)
	}
	return &engine.Error{Op: "read", Stream: d.ID, Kind: engine.KindCorrupt, Entry: id, Err: storeError{engine.ErrAbandoned},
		Detail: fmt.Sprintf("The entries %d to %d were lost, and an operator has abandoned them.", r.First, r.Last),
		Hint:   fmt.Sprintf("%s. A consumer or a slot that has had all earlier entries goes on after ALTER CONSUMER … RESTART FROM %d.", hint, r.Last+1)}
}

// Holes lists the entries of a span that no object has, and that are not abandoned.
func Holes(m object.Manifest, want object.Span, lost state.LostRanges) (holes []object.Span) {
	for _, run := range lost.Runs(want.First, want.Last) {
		holes = append(holes, m.Holes(object.Span(run))...)
	}
	return holes
}

// Unexpected returns err, or nil if err only reports damage to entries that an operator has abandoned.
func (st *Stream) Unexpected(err error) error {
	if damage, ok := errors.AsType[*DamageError](err); ok && st.IsAbandoned(damage.First, damage.Last) {
		return nil
	}
	return err
}

// CheckHoles returns an error for the first entries of a span that no object has, and that were not abandoned.
func (st *Stream) CheckHoles(m object.Manifest, want object.Span) error {
	if holes := Holes(m, want, st.Lost()); holes != nil {
		return st.Folder.Missing(holes[0])
	}
	return nil
}

// NoteDamage records a finding if err reports damage, unless the damaged entries were abandoned. It ignores other
// errors.
func (s *Service) NoteDamage(id replication.StreamID, err error) {
	d, _ := s.cfg.Catalog.Snapshot().StreamByID(id)
	if damage, ok := errors.AsType[*DamageError](err); ok && !d.IsAbandoned(damage.First, damage.Last) {
		s.Findings.Set(id, Damaged, damage)
	}
}
