package work

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"

	walle "github.com/walle-log/walle/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/lead"
)

// program is the user's command.
type program struct {
	*options
	consumer string
	argv     []string
	input    *input
	crew     *lead.Crew
	warn     func(string)
}

// serve runs the program for each entry. If the program cannot be started, its output is closed, or its input cannot
// be made, every entry would fail. Then serve hands the entry back, and ends.
func (p program) serve(ctx context.Context, c *walle.Client) error {
	serving, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	// If the guard process that runs the jobs dies, a job may be the cause, for example by exhausting the memory. So
	// report no result, and let the entries time out as if the worker itself had died.
	abandon := func() { stop(lead.ErrNoGuard); c.Close() }
	go func() { <-p.crew.Gone(); abandon() }()
	return c.Work(serving, p.consumer, p.work, func(ctx context.Context, e walle.Entry) error {
		if p.timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeoutCause(ctx, p.timeout, fmt.Errorf("--timeout %v has passed", p.timeout))
			defer cancel()
		}
		o, err := p.execute(ctx, e)
		if output.IsBroken(os.Stdout) {
			stop(output.ErrNoReader)
		}
		switch {
		case errors.Is(err, lead.ErrNoGuard):
			abandon()
			return err
		case err != nil:
			stop(err)
			return errors.Join(err, walle.Postpone(0))
		case serving.Err() != nil && wasInterrupted(o):
			return walle.Postpone(0)
		}
		return p.judge(e, o, context.Cause(ctx))
	})
}

func (p program) execute(ctx context.Context, e walle.Entry) (lead.Outcome, error) {
	input, err := p.input.of(e)
	if err != nil {
		return lead.Outcome{}, err
	}
	env := []string{"WALLE_CONSUMER=" + p.consumer, fmt.Sprint("WALLE_ENTRY_ID=", e.Entry), fmt.Sprint("WALLE_ATTEMPT=", e.Attempt)}
	return p.crew.Run(ctx, lead.Job{Argv: p.argv, Env: env, Input: input, Remaining: e.Remaining})
}

// wasInterrupted reports whether a command has died of a signal that also ends the worker: a service manager's SIGTERM
// to all processes, or a SIGPIPE from the output that the command shares with the worker.
func wasInterrupted(o lead.Outcome) bool {
	const fromShell = 128
	return !o.Stopped && slices.ContainsFunc([]syscall.Signal{syscall.SIGTERM, syscall.SIGPIPE}, func(s syscall.Signal) bool {
		return o.Status.Signal() == s || o.Status.ExitStatus() == fromShell+int(s)
	})
}

var errNotRenewed = errors.New("the entry's timeout was not renewed in time")

// judge turns the end of a command into a handler's result.
func (p program) judge(e walle.Entry, o lead.Outcome, whyStopped error) (err error) {
	code := o.Status.ExitStatus()
	switch {
	case o.Stopped: // a failure even with exit code 0, which may only mean that the command obeyed SIGTERM
		err = fmt.Errorf("the command was stopped: %w", cmp.Or(whyStopped, errNotRenewed))
	case o.Status.Signaled():
		err = fmt.Errorf("signal: %v", o.Status.Signal())
	case code == 0:
		return nil
	case slices.Contains(p.postponeOn, code):
		return walle.Postpone(p.postponeFor)
	case slices.Contains(p.parkOn, code):
		err = walle.Park(fmt.Errorf("exit status %d", code))
	default:
		err = fmt.Errorf("exit status %d", code)
	}
	p.warn(fmt.Sprintf("entry %d, attempt %d: %v", e.Entry, e.Attempt, err))
	if text := bytes.TrimSpace(o.LastWords); len(text) > 0 {
		return fmt.Errorf("%w: %s", err, text)
	}
	return err
}
