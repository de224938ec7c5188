package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	walle "github.com/walle-log/walle/client"
	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/failover/wal"
)

func switchCommand() *cobra.Command {
	var to string
	var emptyUnlogged bool
	var timeout time.Duration
	cmd := remote(&cobra.Command{
		Use:   "switch [flags] STREAM",
		Short: "Make a standby the primary",
		Long: `Check that a standby could take over, shut the primary down cleanly, and promote
the standby. The former primary becomes a standby. The command returns when the
new primary accepts commits.`,
	}, func(ctx context.Context, d database) error {
		ctx, cancel := context.WithTimeoutCause(ctx, timeout,
			errors.New("the switch is not complete, but may still happen: see walle postgres list"))
		defer cancel()
		primary, err := switchOver(ctx, d, to, emptyUnlogged)
		if err != nil {
			return err
		}
		return d.out.Result(primary, fmt.Sprintf("%s is the primary, on timeline %d.", primary.Name, primary.Timeline))
	})
	cmd.Flags().StringVar(&to, "to", "", "the `name` of the new primary (default: by priority, and then by lag)")
	cmd.Flags().DurationVar(&timeout, "timeout", 3*time.Minute, "how long to wait for the new primary")
	cmd.Flags().BoolVar(&emptyUnlogged, "empty-unlogged", false, "accept that this empties unlogged tables")
	return cmd
}

func switchOver(ctx context.Context, d database, to string, emptyUnlogged bool) (roster.Server, error) {
	servers, err := d.servers(ctx)
	if err != nil {
		return roster.Server{}, err
	}
	primary, successor, err := chooseSuccessor(servers, to)
	if err != nil || successor.Name == primary.Name {
		return primary, err
	}
	// Ask the successor whether it is ready. It may have become ready, or stopped being ready, since its last report.
	if _, err := d.roster.Ask(ctx, successor, roster.Request{Action: roster.Check, EmptyUnlogged: emptyUnlogged}); err != nil {
		return primary, fmt.Errorf("the standby could not take over: %w", err)
	}
	d.warnOfDifferences(successor, primary)
	sent, err := d.roster.Send(ctx, roster.Message{Switch: &roster.Switch{Timeline: primary.Timeline, To: successor.Name}})
	if err != nil {
		return primary, err
	}
	return awaitPrimary(ctx, d, sent, primary.Timeline, successor.Name)
}

// awaitPrimary waits until a timeline later than the given one has a primary. It fails unless that primary has the
// given name.
func awaitPrimary(ctx context.Context, d database, sent walle.Position, after wal.Timeline, name string) (s roster.Server, err error) {
	err = d.roster.Await(ctx, sent, func(m roster.Message) (bool, error) {
		s = *m.Server
		return s.Role == roster.Primary && s.Timeline > after, nil
	})
	if err == nil && s.Name != name {
		err = fmt.Errorf("%q has not taken over; the primary is now %q", name, s.Name)
	}
	return s, err
}

func isBetter(a, b roster.Server) bool {
	if a.Ready != b.Ready {
		return a.Ready
	}
	return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(b.Lag, a.Lag)) > 0
}

// chooseSuccessor returns the primary, and the server with the given name. If name is empty, it chooses the best
// standby.
func chooseSuccessor(servers []roster.Server, name string) (primary, successor roster.Server, err error) {
	for _, s := range servers {
		if s.Role == roster.Primary {
			primary = s
		}
		if s.Name == name || name == "" && s.Role == roster.Standby && (successor.Name == "" || isBetter(s, successor)) {
			successor = s
		}
	}
	switch {
	case primary.Name == "":
		err = errors.New("there is no primary; a standby takes over by itself as soon as it can")
	case successor.Name == "" && name == "":
		err = errors.New("there is no standby to switch to")
	case successor.Name == "":
		err = fmt.Errorf("there is no server %q: see walle postgres list", name)
	case successor.Role != roster.Standby && successor.Role != roster.Primary:
		err = fmt.Errorf("%q is not a standby: it is %s", name, successor.Role)
	default:
		err = roster.CheckName(servers, successor.Name)
	}
	return primary, successor, err
}
