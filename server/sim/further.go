package sim

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/sequencer"
)

// Some tables have a further key, on the column of their key and on a ticket. It meets all faults of their worlds.

// ticketType marks the column with tickets.
const ticketType = 17

// withFurtherKey gives some new tables that key.
func (w *world) withFurtherKey(req state.CreateRequest) state.CreateRequest {
	if s := req.Schema; s.IsTable() && !w.options.Workers && w.options.Seed%5 < 3 {
		s.Columns = append(s.Columns, state.Column{Name: "ticket", Type: ticketType})
		s.Keys = []state.UniqueKey{{Name: "once", Columns: []int{len(s.Columns), 1 + keyColumn}}}
		if !w.weights.mixed && w.options.Seed%5 == 2 { // as a crash leaves it: it must be indexed, and refuse none of its many duplicates
			s.Keys = append(s.Keys, state.UniqueKey{Name: "unfinished", Columns: []int{len(s.Columns)}, NotValid: true, Building: true})
		}
	}
	return req
}

// ticket is null for half of the statements. The others share a few values, of which some are long in the past.
func (p payload) ticket() []byte {
	if p.statement%2 == 0 {
		return nil
	}
	return []byte{byte(p.statement % (3 + p.statement/16))}
}

func (p payload) rivals(other payload) bool {
	return p.ticket() != nil && slices.Equal(p.ticket(), other.ticket()) && slices.Equal(p.key(), other.key())
}

// takenRow returns the row of a whose further key its answer says is taken.
func (a *sharedAppend) takenRow() (row int, ok bool) {
	if e, ok := errors.AsType[*sequencer.VersionError](a.result.Err); ok {
		return e.Row, e.Further != 0
	}
	return 0, slices.Contains(a.request.OnConflict, sequencer.SkipFurther(1)) && slices.Contains(a.result.Versions, 0)
}

// unrivalled: no entry that is kept has the further key of a later one.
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

// rivalsExist: a row is refused or skipped for its further key only because of an entry that gets committed. That is
// never its own entry, unless a client has sent the row again.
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
