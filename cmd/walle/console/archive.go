package console

import (
	"cmp"
	"context"
)

// archiveLocation is the current row of walle.archive.
type archiveLocation struct {
	Location  *string // nil without pg_monitor
	Ownership string
}

func (l archiveLocation) Condition() condition {
	switch l.Ownership {
	case "owned":
		return condition{well, "Owned by this cluster"}
	case "unconfirmed":
		return condition{degraded, "Owner unconfirmed"}
	case "foreign":
		return condition{degraded, "Owned by another cluster"}
	}
	return condition{neutral, "Owner unknown"}
}

// findArchive returns the cluster's archive, or nil if the node cannot tell. Unlike the rest of a stream's summary,
// this query needs a majority of the catalog.
func findArchive(ctx context.Context, s *session) *archiveLocation {
	found, err := selectAll[archiveLocation](ctx, s, "SELECT location, ownership FROM walle.archive WHERE state = 'current'")
	if err != nil || len(found) == 0 {
		return nil
	}
	return &found[0]
}

func (s stream) UsesArchive() bool { return cmp.Or(s.LastArchived, s.LocalMS, s.LocalBytes) != nil }

// Evicted counts the entries that exist only in the archive.
func (s stream) Evicted() int64 {
	if s.FirstArchived == nil {
		return 0
	}
	return max(0, orZero(s.FirstLocal())-*s.FirstArchived)
}

// ArchiveLag counts the entries that are not archived yet.
func (s stream) ArchiveLag() *int64 {
	if s.Last() == nil {
		return nil
	}
	return new(max(0, *s.Last()-max(orZero(s.LastArchived), orZero(s.FirstLocal())-1)))
}
