package stream

import (
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/internal/plural"
)

// extent describes a stream from which a command is about to delete entries.
type extent struct {
	name        string
	id          int64
	first, tail *int64 // nil if no majority answers
	tiers
}

func findExtent(cmd *cobra.Command, conn *pgx.Conn, name string) (extent, error) {
	const query = "SELECT stream_id, first_entry_id, tail_entry_id, to_json(s) FROM walle.streams AS s WHERE name = $1"
	e := extent{name: name}
	err := conn.QueryRow(cmd.Context(), query, name).Scan(&e.id, &e.first, &e.tail, &e.tiers)
	if err == pgx.ErrNoRows {
		err = Missing(cmd.Context(), conn, name)
	}
	return e, err
}

// archivedBelow returns the part of a confirmation prompt that names the archived entries below id, or "" if nothing
// is archived.
func (e extent) archivedBelow(id int64) string {
	if e.LastArchived == 0 {
		return ""
	}
	return fmt.Sprintf(", including the archived ids %d to %d", e.FirstArchived, min(e.LastArchived, id-1))
}

func countEntries(n int64) string { return output.Count(n) + " " + plural.Form(n, "entry", "entries") }

// confirm returns nil if the user agrees, by --yes or on the terminal. The parameter deed describes the change, and
// the function effects returns the rest of that sentence: what the change does to other programs.
func (e extent) confirm(cmd *cobra.Command, conn *pgx.Conn, deed string, effects func() (string, error)) error {
	if yes, _ := cmd.Flags().GetBool("yes"); yes {
		return nil
	}
	more, err := effects()
	if err != nil {
		return err
	}
	if err := output.Confirm(cmd, deed+more); err != nil {
		return err
	}
	now, err := findExtent(cmd, conn, e.name)
	if err == nil && now.id != e.id {
		err = fmt.Errorf("the name %q has passed to another stream meanwhile: nothing was changed", e.name)
	}
	return err
}
