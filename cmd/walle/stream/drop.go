package stream

import (
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/internal/quote"
)

// dropping is the flags of walle stream drop.
type dropping struct {
	ifExists, cascade, force bool
}

func dropCommand(cluster *client.Flags) *cobra.Command {
	var d dropping
	cmd := &cobra.Command{
		Use:               "drop STREAM",
		Aliases:           []string{"rm"},
		Short:             "Delete a stream with all its entries",
		Long:              "Delete a stream with all its entries. The command asks first; without a terminal it needs --yes.",
		Args:              OneName,
		ValidArgsFunction: Complete,
		RunE:              action(d.run).on(cluster),
	}
	cmd.Flags().BoolVar(&d.ifExists, "if-exists", false, "succeed if there is no such stream")
	cmd.Flags().BoolVar(&d.cascade, "cascade", false, "also drop the stream's consumers")
	cmd.Flags().BoolVar(&d.force, "force", false, "fence its writer and its consumers' readers, and wait for their leases")
	output.RegisterYes(cmd)
	return cmd
}

func (d *dropping) run(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	err := d.drop(cmd, conn, name)
	result := map[string]any{"stream": name, "dropped": err == nil}
	switch {
	case d.ifExists && client.Code(err) == "42P01":
		return output.New(cmd).Result(result, "stream "+quote.Word(name)+" does not exist")
	case err != nil:
		return err
	}
	return output.New(cmd).Result(result, "dropped stream "+quote.Word(name))
}

func (d *dropping) drop(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	e, err := findExtent(cmd, conn, name)
	if err != nil {
		return err
	}
	statement, deed := "DROP STREAM "+SQL(name), fmt.Sprintf("drop stream %q", name)
	if e.first != nil && e.tail != nil {
		deed += " with " + countEntries(*e.tail-*e.first+1)
	}
	deed += e.archivedBelow(e.LastArchived + 1)
	if d.cascade {
		statement += " CASCADE"
	}
	if d.force {
		statement += " FORCE"
	}
	effects := func() (string, error) { return dropEffects(cmd, conn, name, *d) }
	if err := e.confirm(cmd, conn, deed, effects); err != nil {
		return err
	}
	switch _, err = conn.Exec(cmd.Context(), statement); client.Code(err) {
	case "2BP01":
		return fmt.Errorf("the stream has consumers, which --cascade drops too: %w", err)
	case "55006":
		return fmt.Errorf("the stream is in use, and only --force ends another program's claim: %w", err)
	}
	return err
}
