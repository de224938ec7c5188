package copying

import (
	"context"
	"slices"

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

// A COPY that met a quota or a full disk between two groups would leave a part. So it needs room for all its rows before
// the first one. It counts on neither compression nor a retention, which both take effect only later.

// storedOverhead is a generous size for an entry's header, and for its record in one index.
const storedOverhead = 24

const hintCopyLess = "Or copy fewer rows at a time, or use walle load: compressed, the rows may take less."

// checkRoom returns an error unless the rows of a spool fit into a stream.
func checkRoom(ctx context.Context, s *session.Session, d *state.Desc, spool *copySpool) error {
	records := 1 + len(d.Indexes) + len(d.Schema.FurtherKeys())
	if _, keyed := d.Schema.KeyIndex(); keyed {
		records += 2 // for its values, and for their ranges
	}
	need := int64(spool.bytes) + int64(spool.rows)*int64(records*storedOverhead)
	code := failure.CodeOf(engine.KindDiskFull)
	if excess, exceeds := s.Config().Quotas.WouldExceed(ctx, d.ID, need); exceeds {
		return pgerror.Newf(code, "the rows would exceed the quota of the owner of stream \"%s\"", quote.Line(d.Name)).
			WithDetail("They take up to %s. The streams of role \"%s\" take %s, and its max_stored_bytes is %s.",
				size.Text(need), quote.Line(excess.Role), size.Text(excess.Stored), size.Text(excess.Limit)).
			WithHint(failure.NothingAppended+"Trim a stream, or have a superuser run ALTER ROLE %s SET max_stored_bytes. "+hintCopyLess, quote.Name(excess.Role))
	}
	if !haveRoom(d.Config, s.Config().Engine.Status.Spaces(ctx, d.Config.Nodes()), uint64(need)) {
		return pgerror.Newf(code, "the rows would fill the disks of stream \"%s\"", quote.Line(d.Name)).
			WithDetail("They take up to %s, which a majority of the stream's members does not have beyond --min-free.", size.Text(need)).
			WithHint(failure.NothingAppended + "Free some space: walle.nodes shows where. " + hintCopyLess)
	}
	return nil
}

// haveRoom reports whether a majority can take so many bytes. A member that has not answered may.
func haveRoom(config replication.Configuration, spaces []status.NodeSpace, need uint64) bool {
	return config.Majority(func(n replication.NodeID) bool {
		return !slices.ContainsFunc(spaces, func(s status.NodeSpace) bool { return s.Node == n && s.Reserve > 0 && s.Free < s.Reserve+need })
	})
}
