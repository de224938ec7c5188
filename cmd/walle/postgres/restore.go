package postgres

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	walle "github.com/walle-log/walle/client"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/supervisor"
)

func restoreCommand() *cobra.Command {
	var cluster client.Flags
	var local instanceFlags
	var until string
	cmd := &cobra.Command{
		Use:   "restore [flags] STREAM",
		Short: "Make a separate copy of the database as it was at some time",
		Long: `Fill an empty directory with the database as it was at some time. The running
database is not affected. Start the copy with pg_ctl, or with walle postgres and
a new stream.`,
		Example: `  walle postgres restore --data before --until '2026-03-01 14:30:00+01' shop`,
		Args:    oneStream,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			var t time.Time
			if cmd.Flags().Changed("until") {
				if t, err = parseUntil(until, time.Now()); err != nil {
					return err
				}
			}
			in, err := local.open(cmd)
			if err != nil {
				return err
			}
			defer in.Close()
			c, err := newClient(cmd, cluster)
			if err != nil {
				return err
			}
			defer c.Close()
			l := ledger.New(c, args[0], walle.Position{})
			supplied, err := supervisor.Restore(cmd.Context(), in, l, t)
			if err != nil {
				return err
			}
			if len(supplied) > 0 {
				output.Warner(cmd)("the backup lacks " + strings.Join(supplied, ", ") +
					": the copy has defaults instead, and admits only local users under their own names")
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "Restored the database into %s, with its subscriptions and archiving turned off.\n", in.Data)
			return err
		},
	}
	local.register(cmd)
	cmd.Flags().StringVar(&until, "until", "", "the `time`, with its zone (default: now)")
	cluster.Register(cmd.Flags())
	return cmd
}

// parseUntil accepts RFC 3339 and PostgreSQL's output. It requires a zone, since a guess could be hours off.
func parseUntil(text string, now time.Time) (time.Time, error) {
	for _, layout := range []string{time.RFC3339, time.DateTime + "Z07:00", time.DateTime + "Z07", time.DateTime + " UTC"} {
		t, err := time.Parse(layout, text)
		if err != nil || t.IsZero() {
			continue
		}
		if t.After(now) {
			return t, fmt.Errorf("--until: %s is in the future", text)
		}
		return t, nil
	}
	return time.Time{}, fmt.Errorf("--until: %q is not a time with a zone, such as '2026-03-01 14:30:00+01'", text)
}
