package stream

import (
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/output"
)

// tiers says which entries of a stream are on its nodes, and which are archived.
type tiers struct {
	LocalMS       *int64 `json:"local_retention_ms"`
	LocalBytes    *int64 `json:"local_bytes"`
	FirstLocal    *int64 `json:"first_local_entry_id"`
	FirstArchived int64  `json:"first_archived_entry_id"`
	LastArchived  int64  `json:"last_archived_entry_id"`
	ArchivedBytes int64  `json:"archived_bytes"`
}

func (t tiers) usesArchive() bool {
	return t.LastArchived > 0 || t.LocalMS != nil || t.LocalBytes != nil
}

// isEvicted reports whether the archive has the only copy of some entries.
func (t tiers) isEvicted() bool {
	return t.LastArchived > 0 && (t.FirstLocal == nil || *t.FirstLocal > t.FirstArchived)
}

// archiveLag counts the entries that are not archived yet.
func (s summary) archiveLag() output.Cell {
	if !s.usesArchive() || s.First == nil || s.Tail == nil {
		return output.Unknown
	}
	if s.LocalMS == nil && s.LocalBytes == nil {
		return output.Plain.Cell("stopped")
	}
	return output.Plain.Cell(output.Count(max(0, *s.Tail-max(s.LastArchived, *s.First-1))))
}

// archiveProperties returns the properties that concern the archive. It returns none if the stream does not use the
// archive.
func (s summary) archiveProperties(location output.Property) []output.Property {
	if !s.usesArchive() {
		return nil
	}
	archived := "nothing yet"
	if s.LastArchived > 0 {
		archived = fmt.Sprintf("ids %d to %d, %s", s.FirstArchived, s.LastArchived, output.Bytes(s.ArchivedBytes))
	}
	return []output.Property{
		location,
		output.Labeled("Archived", output.Plain.Cell(archived)),
		output.Labeled("Archive lag", s.archiveLag()),
		output.Labeled("Local", output.Optional(s.FirstLocal, func(id int64) string { return fmt.Sprintf("from id %d", id) })),
		output.Labeled("Local limit", limitsCell(s.LocalMS, s.LocalBytes)),
	}
}

// archivedSummary is a row of a list in which some stream uses the archive.
type archivedSummary struct{ summary }

func (s archivedSummary) Columns() []output.Column {
	return slices.Insert(s.summary.Columns(), archiveColumnsAt, output.Right("ARCHIVED"), output.Right("ARCHIVE LAG"))
}

// archiveColumnsAt is the position of the archive's columns in the list: directly after the column COPIES.
const archiveColumnsAt = 5

func (s archivedSummary) Cells() []output.Cell {
	size := output.Unknown
	if s.usesArchive() {
		size = output.Plain.Cell(output.Bytes(s.ArchivedBytes))
	}
	return slices.Insert(s.summary.Cells(), archiveColumnsAt, size, s.archiveLag())
}

// archiveLocation says where the archive is, and whether the cluster owns it. While the catalog has no majority, it
// shows "unknown" instead of failing, so that the streams are still shown.
func archiveLocation(cmd *cobra.Command, conn *pgx.Conn) output.Property {
	const query = "SELECT coalesce(location || ', ', ''), ownership FROM walle.archive WHERE state = 'current'"
	var location, ownership string
	if conn.QueryRow(cmd.Context(), query).Scan(&location, &ownership) != nil {
		return output.Labeled("Archive", output.Unknown)
	}
	if ownership != "owned" {
		return output.Labeled("Archive", output.Yellow.Cell(location+ownership+": see walle status"))
	}
	return output.Labeled("Archive", output.Plain.Cell(location+"owned by this cluster"))
}
