// Package lead is the command walle lead, which runs a program on one machine at a time.
//
// There are three processes, each the parent of the next, and each in its own process group:
//
//	the wrapper   holds the claim (command.go), decides when the command must end (supervise.go), and shares the
//	              terminal with it (terminal.go)
//	the guard     starts the command, and kills it if the wrapper dies or freezes (guard.go, guard_process.go)
//	the command   is the user's program; with all that it starts, it is the family (family.go)
//
// The guard is the command's parent so that it can still find the whole family after the wrapper has been killed.
// walle work uses the same guard, for many commands at once (crew.go, crew_process.go).
//
// To test it: go test ./cmd/walle/lead ./cmd/walle
package lead

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	walle "github.com/walle-log/walle/client"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/exit"
	"github.com/walle-log/walle/cmd/walle/stream"
)

// These are the exit codes of walle lead itself, as opposed to those of the user's command. The last three follow the
// convention of shells.
const (
	exitNotObtained = 75
	exitLost        = 76
	exitCannotRun   = 126
	exitNotFound    = 127
	exitSignal      = 128 // plus the signal's number
)

// options are the flags of walle lead.
type options struct {
	cluster        client.Flags
	claim          walle.Options
	timeout, grace time.Duration
}

// Command returns the command walle lead.
func Command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "lead [flags] STREAM -- COMMAND [ARGUMENT…]",
		Short: "Run a command on one machine at a time",
		Long: `Claim a stream, and run a command for as long as the claim is held. Start it on
several machines: one runs the command, and the others wait to take over.

The command runs without a shell, in its own process group. WALLE_STREAM,
WALLE_TERM (the fencing token) and WALLE_TAIL_ENTRY_ID are set. Signals are
passed on. If the lease cannot be renewed, the command and all that it has
started get SIGTERM, and SIGKILL before another machine can start. They are also
killed if walle lead dies, or stays suspended until the lease ends.

The exit code is the command's; 75 if the claim was not obtained, 76 if it was
lost, 126 if the command cannot be started, and 127 if it does not exist.`,
		Example: `  walle lead --create scheduler -- ./scheduler --verbose
  walle lead --dsn app@db1,db2,db3 --nowait cleanup -- sh -c 'cleanup --token "$WALLE_TERM"'`,
		ValidArgsFunction: stream.CompleteWithFiles,
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.ArgsLenAtDash() != 1 || len(args) < 2 {
				return errors.New("give a stream, then -- and the command: walle lead STREAM -- COMMAND")
			}
			return o.check()
		},
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(args[0], args[1:], cmd.ErrOrStderr()) },
	}
	f := cmd.Flags()
	o.cluster.Register(f)
	host, _ := os.Hostname() // the name is only a label
	f.StringVar(&o.claim.Name, "name", "", "`text` that others see as the writer (default: the host name)")
	o.claim.Name = host
	f.BoolVar(&o.claim.Create, "create", false, "create the stream if it does not exist")
	f.StringVar(&o.claim.Service, "service", "", "`name` of the service to which the stream belongs; --create declares it")
	f.DurationVar(&o.claim.Lease, "lease", 0, "how long the others wait if this machine fails (default: the stream's)")
	f.DurationVar(&o.grace, "grace", 0, "time between SIGTERM and SIGKILL; at most half the lease (default: a quarter)")
	f.BoolVar(&o.claim.NoWait, "nowait", false, "exit with 75 if another program holds the stream")
	f.DurationVar(&o.timeout, "timeout", 0, "exit with 75 if the claim is not obtained in this time (default: no limit)")
	return cmd
}

func (o *options) check() error {
	switch lease := o.claim.Lease; {
	case o.timeout < 0 || o.grace < 0:
		return errors.New("--timeout and --grace cannot be negative")
	case lease != 0 && (lease < 100*time.Millisecond || lease > time.Hour):
		return errors.New("--lease must be between 100ms and 1h")
	case lease != 0:
		return o.checkGrace(lease)
	}
	return nil
}

// checkGrace refuses a grace period so long that it would begin even between two timely renewals.
func (o *options) checkGrace(lease time.Duration) error {
	if o.grace > lease/2 {
		return fmt.Errorf("--grace %v is more than half of the lease, %v: use a longer --lease", o.grace, lease)
	}
	return nil
}

// forwarded are the signals that go to the command.
var forwarded = []os.Signal{
	syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2,
}

// catchForwarded catches the forwarded signals. A signal that is ignored, as SIGHUP is under nohup, stays ignored, so
// that the command also starts with that signal ignored.
func catchForwarded() chan os.Signal {
	signals := make(chan os.Signal, len(forwarded))
	for _, s := range forwarded {
		if !signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}
	return signals
}

func (o *options) run(stream string, argv []string, stderr io.Writer) error {
	config, err := o.cluster.Config(nil)
	if err != nil {
		return err
	}
	if _, err := exec.LookPath(argv[0]); err != nil { // fail now, and not when this machine has to take over
		return CannotStart(err)
	}
	signals := catchForwarded()
	defer signal.Stop(signals)
	terminal := openTerminal()
	defer terminal.close() // last, since it may end the process
	guard, err := startGuard(false)
	if err != nil {
		return &exit.Error{Code: exitCannotRun, Err: err}
	}
	c := walle.NewFromConfig(config)
	c.Logger = client.Logger(stderr) // a run that goes well prints nothing of its own, since cron would mail it
	defer func() {
		guard.dismiss()
		terminal.reclaim()
		c.Close() // resigns
	}()

	claim, err := o.campaign(c, stream, guard, signals)
	if err != nil {
		terminal.interrupted = errors.Is(err, received{syscall.SIGINT})
		return &exit.Error{Code: exitNotObtained, Err: fmt.Errorf("stream %q was not claimed: %w", stream, err)}
	}
	if err := o.checkGrace(claim.Lease()); err != nil {
		return err
	}
	env := []string{
		"WALLE_STREAM=" + stream, fmt.Sprint("WALLE_TERM=", claim.Term()), fmt.Sprint("WALLE_TAIL_ENTRY_ID=", claim.Tail()),
	}
	return newSupervisor(claim, guard, terminal, o.grace).run(argv, env, signals)
}

// received is a signal that has ended the wait for the claim.
type received struct{ signal os.Signal }

func (r received) Error() string { return fmt.Sprintf("received the signal %q", r.signal) }

// campaign waits for the claim. The wait also ends if the guard dies or a signal arrives. A signal that arrives
// together with the claim takes precedence, so nothing is started.
func (o *options) campaign(
	c *walle.Client, stream string, guard *guard, signals <-chan os.Signal,
) (*walle.Claim, error) {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	if o.timeout > 0 {
		defer time.AfterFunc(o.timeout, func() { cancel(fmt.Errorf("--timeout %v has passed", o.timeout)) }).Stop()
	}
	var claim *walle.Claim
	done := make(chan error)
	go func() {
		var err error
		claim, err = c.Campaign(ctx, stream, o.claim)
		done <- err
	}()
	var s os.Signal
	select {
	case s = <-signals:
		cancel(nil)
		<-done
	case <-guard.reports: // the guard reports nothing before its first order, so it has exited
		cancel(nil)
		<-done
		return nil, ErrNoGuard
	case err := <-done:
		if len(signals) == 0 {
			return claim, err
		}
		s = <-signals
	}
	return nil, received{s}
}

// CannotStart wraps the failure to start a program in an error with the exit code that a shell would use.
func CannotStart(err error) *exit.Error {
	code := exitCannotRun
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, os.ErrNotExist) {
		code = exitNotFound
	}
	return &exit.Error{Code: code, Err: fmt.Errorf("cannot start the command: %w", err)}
}
