package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/failover/roster"
)

func restartCommand() *cobra.Command {
	var name string
	var emptyUnlogged bool
	var timeout time.Duration
	cmd := remote(&cobra.Command{
		Use:   "restart [flags] STREAM",
		Short: "Restart PostgreSQL on one server, without a failover",
		Long: `Check and reload a server's configuration, and restart its PostgreSQL. The primary
keeps its role, unless it fails to start or takes more than a minute. The command
returns when the server is back.`,
	}, func(ctx context.Context, d database) error {
		ctx, cancel := context.WithTimeoutCause(ctx, timeout, errors.New("the server is not back yet: see walle postgres list"))
		defer cancel()
		s, err := restart(ctx, d, name, emptyUnlogged)
		if err != nil {
			return err
		}
		return d.out.Result(s, fmt.Sprintf("%s has restarted as %s.", s.Name, s.Role))
	})
	cmd.Flags().StringVar(&name, "name", "", "the server's `name` (default: the primary)")
	cmd.Flags().DurationVar(&timeout, "timeout", 3*time.Minute, "how long to wait for the server")
	cmd.Flags().BoolVar(&emptyUnlogged, "empty-unlogged", false, "accept that this empties unlogged tables")
	return cmd
}

func restart(ctx context.Context, d database, name string, emptyUnlogged bool) (now roster.Server, err error) {
	before, err := d.server(ctx, name)
	if err != nil {
		return now, err
	}
	if !before.Running() {
		return now, fmt.Errorf("%q is %s: start walle postgres on its machine", name, before.Role)
	}
	sent, err := d.roster.Ask(ctx, before, roster.Request{Action: roster.Restart, EmptyUnlogged: emptyUnlogged})
	if err != nil {
		return now, err
	}
	if before.Role == roster.Primary {
		return awaitPrimary(ctx, d, sent, before.Timeline, before.Name)
	}
	err = d.roster.Await(ctx, sent, func(m roster.Message) (bool, error) {
		now = *m.Server
		serves := now.Role == roster.Standby || now.Role == roster.Primary
		return now.Name == before.Name && !now.Started.Equal(before.Started) && serves, nil
	})
	return now, err
}
