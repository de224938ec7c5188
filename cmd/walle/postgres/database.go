package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	walle "github.com/walle-log/walle/client"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/roster"
)

// answerWithin limits how long a command waits for the cluster. It does not limit the wait for a PostgreSQL server.
const answerWithin = 10 * time.Second

var errNoPrimary = errors.New("there is no primary: see walle postgres list")

// database holds the common state of those subcommands that need no data directory, and so can run on any machine.
type database struct {
	roster roster.Roster
	ledger *ledger.Ledger
	out    output.Printer
	warn   func(string)
}

// remote gives a subcommand its flags, and runs work with the database that its argument names.
func remote(cmd *cobra.Command, work func(context.Context, database) error) *cobra.Command {
	var cluster client.Flags
	cmd.Args = oneStream
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := newClient(cmd, cluster)
		if err != nil {
			return err
		}
		defer c.Close()
		warn := func(text string) { output.Warner(cmd)(output.Escape(text)) }
		return work(cmd.Context(), database{roster.New(c, args[0]), ledger.New(c, args[0], walle.Position{}), output.New(cmd), warn})
	}
	output.Register(cmd.Flags())
	cluster.Register(cmd.Flags())
	return cmd
}

func briefly(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, answerWithin, errors.New("the cluster does not answer"))
}

func (d database) state(ctx context.Context) (decide.State, error) {
	ctx, cancel := briefly(ctx)
	defer cancel()
	return d.ledger.State(ctx)
}

func (d database) servers(ctx context.Context) ([]roster.Server, error) {
	ctx, cancel := briefly(ctx)
	defer cancel()
	servers, err := d.roster.Servers(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the database's servers: %w", err)
	}
	if len(servers) == 0 {
		return nil, errors.New("no server has reported in the last hour")
	}
	return servers, nil
}

// server returns the server with a name, or the primary if name is "".
func (d database) server(ctx context.Context, name string) (roster.Server, error) {
	servers, err := d.servers(ctx)
	for _, s := range servers {
		if s.Name == name || name == "" && s.Role == roster.Primary {
			return s, roster.CheckName(servers, s.Name)
		}
	}
	if name == "" {
		return roster.Server{}, cmp.Or(err, errNoPrimary)
	}
	return roster.Server{}, cmp.Or(err, fmt.Errorf("there is no server %q: see walle postgres list", name))
}

func (d database) askPrimary(ctx context.Context, action roster.Action) error {
	primary, err := d.server(ctx, "")
	if err == nil {
		_, err = d.roster.Ask(ctx, primary, roster.Request{Action: action})
	}
	return err
}

func (d database) warnOfDifferences(s, other roster.Server) {
	if names := roster.Differences(s, other); len(names) > 0 {
		d.warn(fmt.Sprintf("%s: its configuration differs from that of %s in %s", s.Name, other.Name, strings.Join(names, ", ")))
	}
}
