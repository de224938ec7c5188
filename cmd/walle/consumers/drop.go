package consumers

import (
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/internal/quote"
)

func dropCommand(cluster *client.Flags) *cobra.Command {
	cmd := &cobra.Command{
		Use:               "drop CONSUMER",
		Aliases:           []string{"rm"},
		Short:             "Delete a consumer",
		Long:              "Delete a consumer. The command asks first; without a terminal it needs --yes.",
		Args:              oneName,
		ValidArgsFunction: Complete,
		RunE:              action(drop).on(cluster),
	}
	cmd.Flags().Bool("if-exists", false, "succeed if there is no such consumer")
	cmd.Flags().Bool("force", false, "fence its reader, and wait for that reader's lease")
	output.RegisterYes(cmd)
	return cmd
}

func drop(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	statement := "DROP CONSUMER " + identifier(name)
	if force, _ := cmd.Flags().GetBool("force"); force {
		statement += " FORCE"
	}
	err := confirm(cmd, conn, name, fmt.Sprintf("drop consumer %q", name))
	if err == nil {
		_, err = conn.Exec(cmd.Context(), statement)
	}
	result := map[string]any{"consumer": name, "dropped": err == nil}
	switch ifExists, _ := cmd.Flags().GetBool("if-exists"); {
	case ifExists && (errors.Is(err, errMissing) || client.Code(err) == "42704"):
		return output.New(cmd).Result(result, "consumer "+quote.Word(name)+" does not exist")
	case client.Code(err) == "55006":
		return fmt.Errorf("the consumer is in use, and only --force ends another program's claim: %w", err)
	case err != nil:
		return err
	}
	return output.New(cmd).Result(result, "dropped consumer "+quote.Word(name))
}
