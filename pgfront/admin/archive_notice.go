package admin

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/pgerror"
)

// noticeRelocation says what becomes of the objects at the archive's previous locations.
func noticeRelocation(s Session, before *state.Archive, to state.Location, force bool) {
	var left []string
	owned := true
	for _, l := range before.Locations {
		if l.ID <= before.Current && (l.URL != to.URL || l.Endpoint != to.Endpoint) {
			left = append(left, `"`+l.URL+`"`)
			owned = owned && s.Cluster().Archive.Ownership.Standing(l) == timeline.Owned && !before.Disputed(l.ID)
		}
	}
	switch previous := strings.Join(slices.Compact(left), ", "); {
	case left == nil:
	case to.URL == "":
		s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion, "the cluster no longer uses the archive %s", previous).
			WithHint("Any objects of trimmed entries and dropped streams stay there until you delete them."))
	case force:
		s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "the objects at %s are given up, and will not be moved", previous).
			WithDetail("Entries that have left the nodes can be read only if \"%s\" has their objects.", to.URL).
			WithHint("Nothing was deleted. Copy any missing objects under the same names, or give them up with ALTER STREAM … ABANDON ENTRIES."))
	default:
		s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion, "the archive moves to \"%s\" in the background", to.URL).
			WithDetail("All entries stay readable meanwhile.").
			WithHint("Keep the objects at %s as long as walle.archive lists that location.", previous))
	}
	if !owned {
		s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "the previous archive may belong to another cluster").
			WithHint("If this cluster is a copy, do not delete the objects there: the original needs them."))
	}
}

// unnotedMove returns the message for a move of the archive that could not be recorded at the old location. A restore
// from there would not find the new location.
func unnotedMove(code string, cause *archive.NoteError) *pgerror.Error {
	return pgerror.Newf(code, "\"%s\" takes no note of the move", cause.At.URL).
		WithDetail("A restore from it, or a recovery from earlier snapshots, would miss all later entries, and issue their ids again. Cause: %s.",
			strings.TrimSuffix(cause.Err.Error(), "."))
}

// errUnnoted refuses a move of the archive that could not be recorded at the old location. The parameter to is zero for
// a RESET.
func errUnnoted(cause *archive.NoteError, to state.Location) error {
	hint := "Let the nodes write there, and repeat the statement. If you cannot, "
	if to.URL == "" {
		hint += "add FORCE."
	} else {
		hint += "copy its objects to the new location yourself, and add FORCE, which moves no objects."
	}
	return unnotedMove(pgerrcode.IOError, cause).WithHint("%s", hint)
}

// warnUnnoted warns of a move that went ahead without being recorded at the old location, because of FORCE or because
// that location is another cluster's archive.
func warnUnnoted(s Session, cause *archive.NoteError) {
	s.Notice("WARNING", unnotedMove(pgerrcode.Warning, cause).
		WithHint("Restore only from the new location, and give it to walle recover with --archive for such snapshots."))
}

// warnIfForeign warns if the archive's current location belongs to another cluster, so that nothing will be written
// there.
func warnIfForeign(ctx context.Context, s Session) {
	a := s.Cluster().Catalog.Snapshot().Archive()
	if at, ok := a.Location(a.Current); ok && s.Cluster().Archive.Ownership.Establish(ctx, at) == timeline.Foreign {
		s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "the cluster only reads the archive \"%s\"", at.URL).
			WithDetail("It may belong to the original of this cluster, or to a copy: %v.", archive.ErrForeign).
			WithHint("If no other cluster needs it, run ADOPT ARCHIVE. Otherwise set an empty location."))
	}
}

// noticeLocalLimits tells the client how a change of options affects the archiving of d. d already has the new
// options.
func noticeLocalLimits(s Session, d state.Desc, change state.Options) {
	if d.Archived != nil && !d.Archives() && change.Local != (state.Retention{}) {
		s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion, "new entries of stream \"%s\" are no longer archived", d.Name).
			WithDetail("Archived entries stay in the archive, and can be read until they are trimmed."))
		if x := d.Extent(); d.Retention.Bytes > 0 && !x.Empty() {
			s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "stream \"%s\" may take more than its retention_bytes on the nodes", d.Name).
				WithDetail("Until the archived entries %d to %d are trimmed, all entries count with their compressed size. "+
					"Afterwards they count with their size on the nodes.", x.First, x.Last.ID))
		}
	}
	if max(change.Local.Age, change.Retention.Age) > 0 && 0 < d.Retention.Age && d.Retention.Age <= d.Local.Age {
		warnDeletedFirst(s, d, "retention", "local_retention")
	}
	if max(change.Local.Bytes, change.Retention.Bytes) > 0 && 0 < d.Retention.Bytes && d.Retention.Bytes <= d.Local.Bytes {
		warnDeletedFirst(s, d, "retention_bytes", "local_bytes")
	}
}

func warnDeletedFirst(s Session, d state.Desc, whole, local string) {
	s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "%s of stream \"%s\" is not above its %s", whole, d.Name, local).
		WithDetail("Entries beyond %s are deleted from the archive too.", whole).
		WithHint("Raise or reset %s to keep older entries in the archive.", whole))
}
