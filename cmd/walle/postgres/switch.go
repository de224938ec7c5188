package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/client"
	"github.com/walle-log/walle/cmd/walle/output"
	"github.com/walle-log/walle/cmd/walle/postgres/roster"
)

func switchCommand() *cobra.Command {
	var cluster client.Flags
	var to string
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "switch [flags] STREAM",
		Short: "Make a standby the primary",
		Long: `Shut the primary down cleanly, and promote a standby. The former primary becomes
a standby. The command returns when the new primary accepts commits.`,
		Args: oneStream,
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := newClient(cmd, cluster)
			if err != nil {
				return err
			}
			defer c.Close()
			ctx, cancel := context.WithTimeoutCause(cmd.Context(), timeout,
				errors.New("the switch is not complete, but may still happen: see walle postgres list"))
			defer cancel()
			primary, err := switchOver(ctx, roster.New(c, args[0]), to)
			if err != nil {
				return err
			}
			return output.New(cmd).Result(primary, fmt.Sprintf("%s is the primary, on timeline %d.", primary.Name, primary.Timeline))
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "the `name` of the new primary (default: the standby with the least lag)")
	cmd.Flags().DurationVar(&timeout, "timeout", 3*time.Minute, "how long to wait for the new primary")
	output.Register(cmd.Flags())
	cluster.Register(cmd.Flags())
	return cmd
}

func switchOver(ctx context.Context, r roster.Roster, to string) (roster.Server, error) {
	servers, err := listServers(ctx, r)
	if err != nil {
		return roster.Server{}, err
	}
	primary, successor, err := chooseSuccessor(servers, to)
	if err != nil || successor.Name == primary.Name {
		return primary, err
	}
	sent, err := r.Send(ctx, roster.Message{Switch: &roster.Switch{Timeline: primary.Timeline, To: successor.Name}})
	if err != nil {
		return primary, err
	}
	for m, err := range r.Follow(ctx, sent) {
		if err != nil {
			return primary, err
		}
		if s := m.Server; s != nil && s.Role == roster.Primary && s.Timeline > primary.Timeline {
			primary = *s
			break
		}
	}
	if primary.Name != successor.Name {
		return primary, fmt.Errorf("%q has not taken over; the primary is now %q", successor.Name, primary.Name)
	}
	return primary, nil
}

// chooseSuccessor returns the primary, and the server with a name. Without one, it takes the standby with the least lag.
func chooseSuccessor(servers []roster.Server, name string) (primary, successor roster.Server, err error) {
	for _, s := range servers {
		if s.Role == roster.Primary {
			primary = s
		}
		if s.Name == name || name == "" && s.Role == roster.Standby && (successor.Name == "" || s.Lag < successor.Lag) {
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
	}
	return primary, successor, err
}
