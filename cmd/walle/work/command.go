// Package work is the command walle work, which runs a program for each entry of a consumer with workers.
//
// Client.Work receives, renews and acknowledges. This package turns an entry into the program's input (input.go), and
// the program's end into a result (program.go). The programs run under the guard process of package lead (see
// lead.Crew).
//
// To test it: go test ./cmd/walle
package work

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	walle "github.com/walle-log/walle/client"
	"github.com/walle-log/walle/cmd/walle/consumers"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/lead"
)

// options are the flags of walle work.
type options struct {
	cluster client.Flags
	work    walle.WorkOptions
	timeout time.Duration
	json    bool
	columns []string

	postponeOn, parkOn []int // exit codes
	postponeFor        time.Duration
}

const maxJobs = 10_000

// Command returns the command walle work.
func Command() *cobra.Command {
	o := options{work: walle.WorkOptions{Text: true}}
	cmd := &cobra.Command{
		Use:   "work [flags] CONSUMER -- COMMAND [ARGUMENT…]",
		Short: "Run a command for each entry, on any number of machines",
		Long: `Run a command for each entry of a consumer that was created with --workers. Start
it on several machines, and they share the entries.

The command runs without a shell. Its input is the value of the only one of the
--columns, or else a line of JSON. If ALTER STREAM has turned one column into
several or the reverse, --columns is required. WALLE_CONSUMER, WALLE_ENTRY_ID and
WALLE_ATTEMPT are set. Exit code 0 acknowledges the entry. After any other it is
tried again, and in the end parked with the last of the command's standard error.

After SIGINT or SIGTERM, running commands may finish; those that do not use no
attempt. If walle work dies, they are killed with all that they have started.

The exit code is 0 after SIGINT or SIGTERM, 126 if the command cannot be
started, and 127 if it does not exist.`,
		Example: `  walle work --columns email --postpone-on 75 --park-on 65,67 mailer -- ./send-mail
  walle work -j 8 --timeout 10m thumbnails -- sh -c 'convert - -resize 200 "$WALLE_ENTRY_ID.png"'`,
		ValidArgsFunction: complete,
		Args:              o.check,
		RunE:              o.run,
	}
	f := cmd.Flags()
	o.cluster.Register(f)
	f.IntVarP(&o.work.Handlers, "jobs", "j", 1, "the `number` of commands that run at once")
	f.StringVar(&o.work.Name, "name", "", "`text` that others see as the worker (default: the host name)")
	o.work.Name, _ = os.Hostname() // the name is only a label
	f.StringVar(&o.work.CreateOn, "create-on", "", "create the consumer on this `stream` if it does not exist")
	f.DurationVar(&o.timeout, "timeout", 0, "end a command after this time, as a failure (default: no limit)")
	f.DurationVar(&o.work.Grace, "grace", 10*time.Second, "how long commands may go on after SIGINT or SIGTERM")
	f.BoolVar(&o.json, "json", false, "give the command the whole entry, as walle tail --json prints it")
	f.StringSliceVar(&o.columns, "columns", nil, "the `names` of the columns that the command gets (default: all)")
	f.IntSliceVar(&o.postponeOn, "postpone-on", nil, "exit `codes` that postpone the entry, without using an attempt")
	f.DurationVar(&o.postponeFor, "postpone-for", time.Minute, "how long a postponed entry waits")
	f.IntSliceVar(&o.parkOn, "park-on", nil, "exit `codes` that park the entry at once")
	return cmd
}

func complete(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return consumers.Complete(cmd, args, prefix)
}

func (o *options) check(cmd *cobra.Command, args []string) error {
	switch {
	case cmd.ArgsLenAtDash() != 1 || len(args) < 2:
		return errors.New("give a consumer, then -- and the command: walle work CONSUMER -- COMMAND")
	case o.work.Handlers < 1 || o.work.Handlers > maxJobs:
		return fmt.Errorf("--jobs must be from 1 to %d", maxJobs)
	case o.timeout < 0 || o.work.Grace < 0:
		return errors.New("--timeout and --grace cannot be negative")
	case o.postponeFor < 0 || o.postponeFor > walle.MaxDelay:
		return fmt.Errorf("--postpone-for must be from 0 to %.0fh", walle.MaxDelay.Hours())
	case cmd.Flags().Changed("postpone-for") && len(o.postponeOn) == 0:
		return errors.New("--postpone-for needs --postpone-on, with the exit codes that postpone an entry")
	}
	for _, code := range slices.Concat(o.postponeOn, o.parkOn) {
		if code < 1 || code > 255 || slices.Contains(o.postponeOn, code) == slices.Contains(o.parkOn, code) {
			return fmt.Errorf("exit code %d: --postpone-on and --park-on need different codes, from 1 to 255", code)
		}
	}
	o.work.Grace = max(o.work.Grace, time.Nanosecond) // zero would be the client's default
	return nil
}

func (o *options) run(cmd *cobra.Command, args []string) error {
	config, err := o.cluster.Config(nil)
	if err != nil {
		return err
	}
	if _, err := exec.LookPath(args[1]); err != nil {
		return lead.CannotStart(err)
	}
	p := program{options: o, consumer: args[0], argv: args[1:], warn: output.Warner(cmd)}
	p.input = &input{names: o.columns, whole: o.json, warn: p.warn}
	// This check also fails if the address is wrong, where Work would wait forever.
	err = o.cluster.Session(cmd.Context(), nil, func(conn *pgx.Conn) error {
		return p.input.describe(cmd.Context(), conn, p.consumer, o.work.CreateOn)
	})
	if cmd.Context().Err() != nil {
		return nil
	}
	if err != nil {
		return err
	}
	if p.crew, err = lead.StartCrew(); err != nil {
		return err
	}
	defer p.crew.Close()
	c := walle.NewFromConfig(config)
	defer c.Close()
	c.Logger = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
	err = output.New(cmd).WhileRead(cmd.Context(), func(ctx context.Context) error { return p.serve(ctx, c) })
	if cmd.Context().Err() != nil {
		return nil
	}
	return err
}
