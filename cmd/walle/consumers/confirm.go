package consumers

import (
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/output"
)

var errMissing = errors.New("does not exist, or your role has no privilege on its stream")

func missing(name string) error { return fmt.Errorf("consumer %q %w", name, errMissing) }

// confirm returns nil if the user agrees, by --yes or on the terminal. The parameter deed describes the change. It must
// end with the consumer's name, because confirm appends ", which is at entry …" to it.
func confirm(cmd *cobra.Command, conn *pgx.Conn, name, deed string) error {
	if yes, _ := cmd.Flags().GetBool("yes"); yes {
		return nil
	}
	const query = "SELECT created_at::text, entry_id, lag FROM walle.consumers WHERE name = $1"
	var created, createdNow string
	var position, lag *int64
	switch err := conn.QueryRow(cmd.Context(), query, name).Scan(&created, &position, &lag); {
	case err == pgx.ErrNoRows:
		return missing(name)
	case err != nil:
		return err
	case position != nil && lag != nil:
		deed += fmt.Sprintf(", which is at entry %d of %d", *position, *position+*lag)
	}
	if err := output.Confirm(cmd, deed); err != nil {
		return err
	}
	err := conn.QueryRow(cmd.Context(), query, name).Scan(&createdNow, nil, nil)
	if err == pgx.ErrNoRows || err == nil && createdNow != created {
		return fmt.Errorf("consumer %q was dropped or renamed meanwhile: nothing was changed", name)
	}
	return err
}
