// Package postgres is the command walle postgres, which runs PostgreSQL with its WAL in a stream. This package has the
// flags and the output. Start reading at package supervisor, and at docs/internals/postgres.md.
//
// To test it: go test ./cmd/walle/postgres
package postgres

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	walle "github.com/walle-log/walle/client"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/failover/instance"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/physical"
	"github.com/walle-log/walle/failover/supervisor"
)

// Command returns the command walle postgres.
func Command() *cobra.Command {
	var cluster client.Flags
	var local instanceFlags
	var checks string
	cfg := supervisor.Config{BackupEvery: day, Keep: 2 * day}
	cmd := &cobra.Command{
		Use:   "postgres [flags] STREAM",
		Short: "Run PostgreSQL that fails over without losing a commit",
		Long: `Run a PostgreSQL server whose WAL is kept in a stream. Run the same command on
each machine. The first server creates the database, or adopts the one in
--data. The others clone it, and become read-only standbys.

A commit is acknowledged when a majority of the stream's replicas have its WAL.
If the primary fails, a standby takes over with every acknowledged commit. Base
backups go into the stream STREAM_backups, and reports into STREAM_servers.
SIGHUP makes PostgreSQL reload its configuration. If STREAM is also the name of
a subcommand, write -- before it.`,
		Example: `  walle postgres --data pg1 --port 5441 --password-file password shop
  walle postgres list shop
  walle postgres switch shop`,
		Args: oneStream,
		RunE: func(cmd *cobra.Command, args []string) error {
			reloads := make(chan os.Signal, 1)
			signal.Notify(reloads, syscall.SIGHUP)
			defer signal.Stop(reloads)
			cfg.Stream, cfg.Admin, cfg.Reloads = args[0], newAdmin(cluster, args[0]), reloads
			if err := complete(&cfg, local.Port); err != nil {
				return err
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
			cfg.Log, c.BatchInterval = c.Logger, physical.BatchInterval
			if checks != "" {
				if cfg.Checks, err = net.Listen("tcp", checks); err != nil {
					return fmt.Errorf("--http: %w", err)
				}
			}
			return offerChoices(cmd, cfg.Stream, supervisor.Run(cmd.Context(), c, in, cfg))
		},
	}
	f := cmd.Flags()
	local.register(cmd)
	f.IntVar(&local.Port, "port", local.Port, "the `port` of PostgreSQL")
	f.StringVar(&local.passwordFile, "password-file", "", "a `file` with the superuser's password")
	f.StringVar(&local.RewindOptions, "rewind-options", "", "libpq `options` for connecting to the primary, such as sslmode=verify-full")
	f.StringVar(&cfg.Name, "name", "", "this server's unique `name` (default: HOSTNAME:PORT)")
	f.StringVar(&cfg.Host, "advertise", "", "the `host` at which other servers reach this one (default: from listen_addresses)")
	f.StringVar(&checks, "http", "", "the `address` for health checks and metrics, such as :8008")
	f.IntVar(&cfg.Priority, "priority", 1, "the standby with the greatest `number` takes over; one with 0 never does")
	f.BoolVar(&cfg.ShowUnconfirmed, "show-unconfirmed", false, "while WALLE is away, answer reads even with commits that a failover may undo")
	f.DurationVar(&cfg.Lease, "lease", 5*time.Second, "how long the standbys wait for a silent primary")
	f.Var((*period)(&cfg.BackupEvery), "backup-every", "the time between base backups")
	f.Var(keepPeriod{(*period)(&cfg.Keep)}, "keep", "how far back a restore can go; older backups and WAL are trimmed")
	f.Var(keepPeriod{(*period)(&cfg.KeepArchived)}, "keep-archived", "the same if the streams use the archive; 0 trims nothing")
	f.BoolVar(&cfg.EmptyUnlogged, "empty-unlogged", false, "accept that every start empties unlogged tables")
	cluster.Register(f)
	cmd.AddCommand(listCommand(), switchCommand(), restartCommand(), pauseCommand(), resumeCommand(),
		backupCommand(), backupsCommand(), restoreCommand(), resolveCommand(), guardCommand())
	return cmd
}

func oneStream(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) == 2 && cmd.HasSubCommands():
		return fmt.Errorf("unknown command %q for %q: see its --help", args[0], cmd.CommandPath())
	case len(args) != 1:
		return fmt.Errorf("name one stream, as in: %s shop", cmd.CommandPath())
	}
	return nil
}

// complete checks the flags, and fills in the name.
func complete(cfg *supervisor.Config, port int) error {
	switch {
	case len(cfg.Stream) > ledger.MaxName:
		return fmt.Errorf("the stream's name must have at most %d bytes", ledger.MaxName)
	case port < 2 || port > 65535:
		return errors.New("--port must be between 2 and 65535")
	case cfg.Lease < 500*time.Millisecond || cfg.Lease > time.Hour:
		return errors.New("--lease must be between 500ms and 1h")
	case cfg.BackupEvery < time.Second:
		return errors.New("--backup-every must be at least 1s")
	case cfg.Priority < 0:
		return errors.New("--priority must not be negative")
	case cfg.Name != "":
		return nil
	}
	host, err := os.Hostname()
	cfg.Name = fmt.Sprint(host, ":", port)
	return err
}

func newClient(cmd *cobra.Command, cluster client.Flags) (*walle.Client, error) {
	config, err := cluster.Config(nil)
	if err != nil {
		return nil, err
	}
	c := walle.NewFromConfig(config)
	c.Logger = client.Logger(cmd.ErrOrStderr())
	return c, nil
}

func newAdmin(cluster client.Flags, stream string) ledger.Admin {
	return ledger.Admin{Name: stream, Session: func(ctx context.Context, work func(*pgx.Conn) error) error {
		return cluster.Session(ctx, nil, work)
	}}
}

const guardName = "internal-guard"

func guardCommand() *cobra.Command {
	return &cobra.Command{
		Use:    guardName + " PID",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			pid, err := strconv.Atoi(args[0])
			if err != nil || pid < 2 {
				return fmt.Errorf("%q is not the process of a server", args[0])
			}
			signal.Ignore(syscall.SIGHUP) // a reload may be sent to all processes of the service
			return instance.Guard(pid, cmd.InOrStdin(), cmd.ErrOrStderr())
		},
	}
}
