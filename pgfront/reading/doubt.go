package reading

import (
	"errors"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/cut"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
)

// isExcused reports whether a transaction goes on after an error of its cut. Members of release 0.8 do not tell whether a
// retention has made a trim, so a trim fails nothing until all nodes are upgraded.
func (rd *Reader) isExcused(unfit error) bool {
	_, trimmed := errors.AsType[cut.TrimError](unfit)
	return cut.DoubtOf(unfit) != "" || (trimmed && rd.Catalog.Snapshot().ClusterVersion() < state.Version12)
}

// errUncut is the error for a transaction whose cut has failed.
func (rd *Reader) errUncut(cause error, first, last string) error {
	if trim, ok := errors.AsType[cut.TrimError](cause); ok {
		if d, exists := rd.Catalog.Snapshot().StreamByID(trim.Stream); exists {
			return errNotSerializable("Stream \"%s\" was trimmed, and cannot be read as of the transaction's snapshot.", d.Name).
				WithHint("Repeat the transaction. To keep trimmed entries readable, begin it with LOCK TABLE … IN ACCESS SHARE MODE.")
		}
	}
	return errNotSerializable("Streams \"%s\" and \"%s\" could not be cut at one time: %v.", first, last, cause)
}

const hintNoMajority = "Read on another node, or start those that are down."

// errSkewed is the warning for a statement or a transaction whose cut is in doubt. Its hint goes by the cause.
func (rd *Reader) errSkewed(cause error, reader, first, last string) *pgerror.Error {
	hint := "Repeat the " + reader + "."
	switch doubt := cut.DoubtOf(cause); {
	case doubt == cut.NoMajority && rd.Consistency() == engine.Recent:
		hint = "No majority of the replicas has answered nearby. Set read_consistency to 'default', or read on another node."
	case doubt == cut.NoMajority:
		hint = "This node reaches no majority of the replicas. " + hintNoMajority
	case doubt == cut.Clocks:
		hint = "The nodes are still correcting their clocks. Check NTP, and repeat the " + reader + " later."
	case doubt == cut.Ahead:
		hint = "The last entry of a stream is dated ahead. Read all streams in one query, while at most one of them changes."
	case doubt == cut.Claimed:
		hint = "A writer sees all entries of its stream. Claim the stream before the transaction reads anything."
	}
	return pgerror.Newf(pgerrcode.Warning, "the %s may see streams \"%s\" and \"%s\" at different instants", reader, first, last).
		WithDetail("They could not be cut at one time, so an entry may be seen without an earlier one of the other stream.").
		WithHint("%s", hint)
}

// warnIfCutOff gives one warning if a default read has become recent for lack of a majority. Even a strict session gets its
// result, since released programs rely on that.
func (rd *Reader) warnIfCutOff(views ...*streamView) {
	i := slices.IndexFunc(views, func(v *streamView) bool { return v.pin != nil && v.pin.CutOff })
	if i < 0 || rd.Consistency() != engine.Fresh {
		return
	}
	rd.Hazards.Warn(hazard.StaleRead, pgerror.Newf(pgerrcode.Warning, "the read of stream \"%s\" may miss acknowledged rows", views[i].desc.Name).
		WithDetail("No majority of the replicas has answered this node, so it shows the entries that it knows.").
		WithHint(hintNoMajority+" Set read_consistency to 'linearizable' to get an error instead, or to 'recent' to accept this."))
}
