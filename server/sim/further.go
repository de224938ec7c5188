package sim

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/sequencer"
)

// A further key is a unique key in addition to a table's main key. In some runs, tables have one on the main key's
// column and a ticket column. It is exposed to all the faults of those runs.

// ticketType is the type of the column that holds tickets.
const ticketType = 17

// withFurtherKey adds the further key to some new tables.
func (w *world) withFurtherKey(req state.CreateRequest) state.CreateRequest {
	if s := req.Schema; s.IsTable() && !w.options.Workers && w.options.Seed%5 < 3 {
		s.Columns = append(s.Columns, state.Column{Name: "ticket", Type: ticketType})
		s.Keys = []state.UniqueKey{{Name: "once", Columns: []int{len(s.Columns), 1 + keyColumn}}}
		// Add a key that a crash has left unfinished. It must be indexed, but must refuse none of its many duplicates.
		if !w.weights.mixed && w.options.Seed%5 == 2 {
			s.Keys = append(s.Keys, state.UniqueKey{Name: "unfinished", Columns: []int{len(s.Columns)}, NotValid: true, Building: true})
		}
	}
	return req
}

// ticket returns the payload's value for the ticket column. It is null for half of the statements. The other
// statements share a few values, some of which were last used long before.
func (p payload) ticket() []byte {
	if p.statement%2 == 0 {
		return nil
	}
	return []byte{byte(p.statement % (3 + p.statement/16))}
}

func (p payload) rivals(other payload) bool {
	return p.ticket() != nil && slices.Equal(p.ticket(), other.ticket()) && slices.Equal(p.key(), other.key())
}

// takenRow returns the row that, according to the append's answer, conflicts on the further key.
func (a *sharedAppend) takenRow() (row int, ok bool) {
	if e, ok := errors.AsType[*sequencer.VersionError](a.result.Err); ok {
		return e.Row, e.Further != 0
	}
	return 0, slices.Contains(a.request.OnConflict, sequencer.SkipFurther(1)) && slices.Contains(a.result.Versions, 0)
}

// unrivalled checks that an entry does not have the same further key as an earlier entry that is still kept.
func (c *sequenceCheck) unrivalled(a *sharedAppend, e *record, before []*record) error {
	if !a.desc.Schema.HasFurtherKeys() {
		return nil
	}
	for _, earlier := range before {
		if parsePayload(e.Data).rivals(parsePayload(earlier.Data)) && !a.mayBeTrimmed(earlier) {
			return fmt.Errorf("has the further key of entry %d", earlier.ID)
		}
	}
	return nil
}

// rivalsExist checks that a row is refused or skipped for its further key only if a conflicting entry gets committed.
// The row's own entry counts as a conflict only if a client has sent the row twice.
func (c *sequenceCheck) rivalsExist() error {
	records := slices.Collect(maps.Values(c.world.ledger.records))
	for _, a := range c.appends {
		row, taken := a.takenRow()
		if !taken {
			continue
		}
		own := parsePayload(a.request.Rows[row])
		_, exists := c.world.latest.StreamByID(a.desc.ID)
		isReason := func(e *record) bool {
			p := parsePayload(e.Data)
			return e.stream == a.desc.ID && own.rivals(p) && (p != own || a.repeated || a.repeats != nil) &&
				e.written <= a.ended.at && (e.committedBy != 0 || !exists || c.recovered(a))
		}
		if !slices.ContainsFunc(records, isReason) {
			return fmt.Errorf("no entry of its time has the further key of row %d:\n%v", row, a)
		}
	}
	return nil
}
