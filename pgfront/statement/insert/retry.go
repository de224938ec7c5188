package insert

import (
	"context"
	"errors"

	"github.com/walle-log/walle/engine"
	rowformat "github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// repeats checks that a row whose entry_id already exists has the same data as that entry. If so, the client has sent
// the row before, and the row is skipped. If not, the entry comes from another writer, and the client's earlier attempt
// was lost.
func (in *insertion) repeats(ctx context.Context, id replication.EntryID, data []byte, given rowformat.Set) error {
	g, s := in.group, in.plan.session
	if id < g.First() && id < in.trimmedTo {
		return nil
	}
	stored, err := s.EarlierRow(ctx, g, id)
	if first, ok := trimmedTo(err); ok {
		in.trimmedTo = first
		return nil
	}
	if err != nil {
		return err
	}
	if now, _ := s.Cluster().Catalog.Snapshot().StreamByID(in.plan.desc.ID); now.Schema.Repeats(stored, data, given) {
		return nil
	}
	desc := g.Claim().Desc()
	s.Pipeline().NoteDiverged(desc.ID)
	return &engine.Error{Op: "append", Stream: desc.ID, Name: desc.Name, Kind: engine.KindEntryExists, Entry: id, Tail: g.Last(),
		Detail: "It has other data than the row.",
		Hint:   "The row is not in the stream. Give it the next entry_id, or none, to append it."}
}

// trimmedTo returns the lowest entry that a stream keeps, if err says that a read has asked for a lower entry.
func trimmedTo(err error) (first replication.EntryID, ok bool) {
	failed, ok := errors.AsType[*engine.Error](err)
	if !ok || failed.Kind != engine.KindTrimmed {
		return 0, false
	}
	return failed.First, true
}

// errNotCompared is the error for rows that may differ from the entries that were appended earlier under the same
// entry_ids.
func errNotCompared(stream string, first replication.EntryID) error {
	return pgerror.Newf(pgerror.Unverifiable, "ON CONFLICT cannot compare a row with a trimmed entry of stream \"%s\"", stream).
		WithDetail("The lowest entry kept is %d.", first).WithHint(session.HintNotCompared).
		WithFact("compared", false).WithFact("first_entry_id", first)
}
