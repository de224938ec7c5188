package postgres

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	walle "github.com/walle-log/walle/client"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/failover/instance"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/supervisor"
	"github.com/walle-log/walle/internal/quote"
)

func resolveCommand() *cobra.Command {
	var cluster client.Flags
	var local instanceFlags
	var cfg supervisor.Config
	var use string
	cmd := &cobra.Command{
		Use:   "resolve --use directory|stream [flags] STREAM",
		Short: "Choose between a data directory and the stream, if they disagree",
		Long: `Run this when walle postgres has refused a directory that may have commits which
the stream lacks. Then start walle postgres again. Nothing is deleted.

--use directory makes the directory the database, and renames the streams.
--use stream renames the directory, so that the next start makes a new clone.`,
		Args: oneStream,
		RunE: func(cmd *cobra.Command, args []string) error {
			if use != "directory" && use != "stream" {
				return errors.New("choose --use directory or --use stream")
			}
			in, err := local.open(cmd)
			if err != nil {
				return err
			}
			defer in.Close()
			if in.Empty() {
				return fmt.Errorf("%s has no database, so there is nothing to choose", in.Data)
			}
			c, err := newClient(cmd, cluster)
			if err != nil {
				return err
			}
			defer c.Close()
			cfg.Stream, cfg.Admin, cfg.Log = args[0], newAdmin(cluster, args[0]), c.Logger
			if use == "stream" {
				return useStream(cmd, in, ledger.New(c, cfg.Stream, walle.Position{}))
			}
			return useDirectory(cmd, c, in, cfg)
		},
	}
	local.register(cmd)
	cmd.Flags().StringVar(&use, "use", "", "the `copy` that counts: directory or stream (required)")
	cmd.Flags().BoolVar(&cfg.EmptyUnlogged, "empty-unlogged", false, "accept that every start empties unlogged tables")
	cluster.Register(cmd.Flags())
	return cmd
}

func useStream(cmd *cobra.Command, in *instance.Instance, l *ledger.Ledger) error {
	aside, err := supervisor.UseStream(cmd.Context(), in, l)
	if err == nil {
		cmd.Printf("Moved the directory to %s. Start walle postgres to get a new clone.\n", aside)
	}
	return err
}

func useDirectory(cmd *cobra.Command, c *walle.Client, in *instance.Instance, cfg supervisor.Config) error {
	aside, err := supervisor.UseDirectory(cmd.Context(), c, in, cfg)
	if aside != "" {
		cmd.Printf("The former database is in the streams %[1]s and %[1]s_backups, until you drop them.\n"+
			"The new streams belong to this role, and have no grants.\n", aside)
	}
	if err == nil {
		cmd.Printf("%s is now the database. Start walle postgres here, and then resolve the other machines with --use stream.\n", in.Data)
	}
	return err
}

// offerChoices adds to a conflict's error the two commands that resolve it. Each command repeats the flags of this
// walle postgres that it needs.
func offerChoices(cmd *cobra.Command, stream string, err error) error {
	if _, ok := errors.AsType[supervisor.Conflict](err); !ok {
		return err
	}
	var words []string
	for _, name := range []string{"dsn", "certs", "data", "bin", "empty-unlogged"} {
		if f := cmd.Flag(name); f.Changed {
			value := f.Value.String() // redact before quoting, since quoting could hide a password from a later Redact
			words = append(words, "--"+name+"="+quote.Word(client.Redact(value, []string{value})))
		}
	}
	settings, _ := cmd.Flags().GetStringArray("set")
	for _, setting := range settings {
		if strings.HasPrefix(setting, "config") || strings.HasPrefix(setting, "wal_level") { // the inspection needs no others
			words = append(words, "-c", quote.Word(setting))
		}
	}
	words = append(words, "--", quote.Word(stream))
	return fmt.Errorf("%w\nTo continue from the directory, and set the stream aside:\n  walle postgres resolve --use directory %s\n"+
		"To continue from the stream, and set the directory aside:\n  walle postgres resolve --use stream %[2]s", err, strings.Join(words, " "))
}
