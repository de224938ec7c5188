package copying

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/internal/size"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// A COPY that hit a quota or a full disk between two groups would be left half done. So it checks that there is room
// for all its rows before it appends any. The check does not count on compression or retention, which both free space
// only later.

// storedOverhead is a generous size for an entry's header, and for its record in one index.
const storedOverhead = 24

const hintCopyLess = "Or copy fewer rows at a time, or use walle load: compressed, the rows may take less."

// checkRoom returns an error unless the rows of a spool fit into a stream.
func checkRoom(ctx context.Context, s *session.Session, d *state.Desc, spool *copySpool) error {
	records := 1 + len(d.Indexes) + len(d.Schema.FurtherKeys())
	if _, keyed := d.Schema.KeyIndex(); keyed {
		records += 2 // the stream's key has one record for its values, and one for their ranges
	}
	need := int64(spool.bytes) + int64(spool.rows)*int64(records*storedOverhead)
	if excess, exceeds := s.Cluster().Quotas.WouldExceed(ctx, d.ID, need); exceeds {
		return pgerror.Newf(failure.CodeOf(engine.KindDiskFull), "the rows would exceed the quota of the owner of stream \"%s\"", quote.Line(d.Name)).
			WithDetail("They take up to %s. The streams of role \"%s\" take %s, and its max_stored_bytes is %s.",
				size.Text(need), quote.Line(excess.Role), size.Text(excess.Stored), size.Text(excess.Limit)).
			WithHint(failure.NothingAppended+"Trim a stream, or have a superuser run ALTER ROLE %s SET max_stored_bytes. "+hintCopyLess, quote.Name(excess.Role))
	}
	return checkDisks(ctx, s.Cluster().Engine, d, need)
}

// slowMemberTimeout is how long a COPY waits for a member whose answer decides whether it may begin.
const slowMemberTimeout = 5 * time.Second

// checkDisks returns an error unless a majority of the stream's members confirm that they have room for the given
// number of bytes. A member that does not answer does not count. It would probably store nothing, so the COPY would
// stop halfway as soon as another member's disk filled up.
func checkDisks(ctx context.Context, e *engine.Engine, d *state.Desc, need int64) error {
	err := judgeDisks(d, e.Status.Spaces(ctx, d.Config.Nodes()), need)
	if engine.KindOf(err) != engine.KindNoQuorum {
		return err
	}
	ctx, cancel := e.Patience.WithTimeout(ctx, slowMemberTimeout)
	defer cancel()
	return judgeDisks(d, e.Status.AwaitSpaces(ctx, d.Config.Nodes()), need)
}

// judgeDisks computes the result of checkDisks from the members' answers. The error has KindNoQuorum if the missing
// answers could change the result.
func judgeDisks(d *state.Desc, spaces []status.NodeSpace, need int64) error {
	majority := func(counts func(status.NodeSpace) bool) bool {
		return d.Config.Majority(func(n replication.NodeID) bool {
			return slices.ContainsFunc(spaces, func(s status.NodeSpace) bool { return s.Node == n && counts(s) })
		})
	}
	mayFit := func(s status.NodeSpace) bool { return s.Reserve == 0 || s.Free >= s.Reserve+uint64(need) }
	switch {
	case majority(func(s status.NodeSpace) bool { return s.Known && mayFit(s) }):
		return nil
	case majority(mayFit):
		return &engine.Error{Op: "append", Kind: engine.KindNoQuorum, Stream: d.ID, Name: d.Name,
			Detail: fmt.Sprintf("The rows take up to %s. Some members do not answer, and too few of the others have that much beyond --min-free.",
				size.Text(need)),
			Hint: failure.NothingAppended + "Bring those members back, or free some space on the others: walle.nodes shows both."}
	}
	return pgerror.Newf(failure.CodeOf(engine.KindDiskFull), "the rows would fill the disks of stream \"%s\"", quote.Line(d.Name)).
		WithDetail("They take up to %s, which a majority of the stream's members does not have beyond --min-free.", size.Text(need)).
		WithHint(failure.NothingAppended + "Free some space: walle.nodes shows where. " + hintCopyLess)
}
