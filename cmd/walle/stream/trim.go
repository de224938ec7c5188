package stream

import (
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/internal/units"
)

// trimming holds the flags of walle stream trim. One of the bounds is set.
type trimming struct {
	to, keep int64
	before   Moment
	force    bool
}

func trimCommand(cluster *client.Flags) *cobra.Command {
	var t trimming
	cmd := &cobra.Command{
		Use:   "trim STREAM (--to ID | --keep N | --before TIME)",
		Short: "Delete the oldest entries of a stream",
		Long: `Delete the oldest entries of a stream. The others keep their ids. The command
asks first; without a terminal it needs --yes.`,
		Example: `  walle stream trim orders --before 7d
  walle stream trim orders --keep 0 --yes`,
		Args: func(cmd *cobra.Command, args []string) error {
			if t.keep < 0 || t.to < 1 && cmd.Flag("to").Changed {
				return errors.New("--keep must be at least 0, and --to at least 1")
			}
			if units.IsAmbiguous(t.before.String()) {
				return errors.New("--before: m may be meant as minutes or months; write 6min, or days such as 180d")
			}
			return OneName(cmd, args)
		},
		ValidArgsFunction: Complete,
		RunE:              action(t.run).on(cluster),
	}
	f := cmd.Flags()
	f.Int64Var(&t.to, "to", 0, "delete the entries below this `id`")
	f.Int64Var(&t.keep, "keep", 0, "delete all but this `number` of entries")
	f.Var(&t.before, "before", `delete the entries appended before this time: 7d, or "2026-03-01 14:30"`)
	f.BoolVar(&t.force, "force", false, "also delete entries that a consumer holds, or that look like a service's state")
	cmd.MarkFlagsOneRequired("to", "keep", "before")
	cmd.MarkFlagsMutuallyExclusive("to", "keep", "before")
	output.RegisterYes(cmd)
	return cmd
}

func (t *trimming) run(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	e, err := findExtent(cmd, conn, name)
	if err != nil {
		return err
	}
	if e.first == nil || e.tail == nil {
		return fmt.Errorf("the replicas of stream %q do not answer; see walle stream show %s", name, quote.Word(name))
	}
	to, err := t.bound(cmd, conn, e)
	if err != nil {
		return err
	}
	to = max(to, *e.first)
	count := to - *e.first
	result := map[string]any{"stream": name, "trimmed": count, "first_entry_id": to}
	if count == 0 {
		return output.New(cmd).Result(result, "nothing to trim in "+quote.Word(name))
	}
	deed := fmt.Sprintf("delete %s from stream %q, ids %d to %d", countEntries(count), name, *e.first, to-1) + e.archivedBelow(to)
	effects := func() (string, error) { return trimEffects(cmd, conn, name, *e.first, to) }
	if err := e.confirm(cmd, conn, deed, effects); err != nil {
		return err
	}
	statement := fmt.Sprintf("TRIM STREAM %s TO %d", SQL(name), to)
	if t.force {
		statement += " FORCE"
	}
	if _, err := conn.Exec(cmd.Context(), statement); err != nil {
		return explainHeld(err)
	}
	return output.New(cmd).Result(result,
		fmt.Sprintf("trimmed %s from %s, which now begins at id %d", countEntries(count), quote.Word(name), to))
}

// explainHeld handles the error that a consumer with the option hold still needs the entries. It replaces the node's
// hint by one that names this command's flags.
func explainHeld(err error) error {
	if held, ok := errors.AsType[*pgconn.PgError](err); ok && held.Code == "55006" {
		held.Hint = "Give --to at most that entry. To delete held entries anyway, add --force."
	}
	return err
}

// bound returns the first entry to keep. The bound is fixed before the confirmation prompt, so that no more is deleted
// than the user has agreed to.
func (t *trimming) bound(cmd *cobra.Command, conn *pgx.Conn, e extent) (to int64, err error) {
	switch {
	case t.to > *e.tail+1:
		return 0, fmt.Errorf("--to: stream %q ends at id %d; --keep 0 deletes all its entries", e.name, *e.tail)
	case t.to > 0:
		return t.to, nil
	case !t.before.IsSet():
		return *e.tail - t.keep + 1, nil
	}
	before, err := t.before.SQL(cmd.Context(), conn)
	if err != nil {
		return 0, err
	}
	query := fmt.Sprintf("SELECT entry_id + 1 FROM %s WHERE appended_at < %s ORDER BY entry_id DESC LIMIT 1",
		SQL(e.name), before)
	if err = conn.QueryRow(cmd.Context(), query).Scan(&to); err == pgx.ErrNoRows {
		return 0, nil
	}
	return to, err
}
