package work

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	walle "github.com/walle-log/walle/client"
	"github.com/walle-log/walle/cmd/walle/lead"
	"github.com/walle-log/walle/cmd/walle/output"
)

// program is the user's command.
type program struct {
	*options
	consumer       string
	argv           []string
	stdout, stderr io.Writer
}

// killAfter is the time between SIGTERM and SIGKILL.
const killAfter = 2 * time.Second

// serve runs the program for each entry. It ends if the program cannot start or print, which would park them all.
func (p program) serve(ctx context.Context, c *walle.Client, warn func(string)) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	return c.Work(ctx, p.consumer, p.work, func(ctx context.Context, e walle.Entry) error {
		var said lastWords
		err := p.execute(ctx, e, &said)
		switch _, unstartable := errors.AsType[*lead.Exit](err); {
		case unstartable:
			stop(err)
		case output.IsBroken(p.stdout):
			stop(output.ErrNoReader)
		case err != nil:
			warn(fmt.Sprintf("entry %d, attempt %d: %v", e.Entry, e.Attempt, err))
		}
		if text := bytes.TrimSpace(said); err != nil && len(text) > 0 {
			return fmt.Errorf("%w: %s", err, text)
		}
		return err
	})
}

// execute runs the program once, and copies its standard error to said.
func (p program) execute(ctx context.Context, e walle.Entry, said io.Writer) error {
	if p.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, p.timeout, fmt.Errorf("--timeout %v has passed", p.timeout))
		defer cancel()
	}
	cmd := exec.CommandContext(ctx, p.argv[0], p.argv[1:]...)
	cmd.Env = append(os.Environ(),
		"WALLE_CONSUMER="+p.consumer, fmt.Sprint("WALLE_ENTRY_ID=", e.Entry), fmt.Sprint("WALLE_ATTEMPT=", e.Attempt))
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(inputOf(e, p.json)), p.stdout, io.MultiWriter(said, p.stderr)
	// In a session of its own, it gets no Ctrl-C, and cannot hang in a prompt on the terminal.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	lead.DieWithParent(cmd.SysProcAttr)
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = killAfter
	err := cmd.Run()
	if cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // what it has left behind must not overlap with the key's next entry
	}
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
		return nil
	case ctx.Err() != nil: // even with exit code 0, which may only mean that it has obeyed SIGTERM
		return fmt.Errorf("the command was stopped: %w", context.Cause(ctx))
	case cmd.Process == nil:
		return lead.CannotStart(err)
	}
	return err
}

// lastWords keeps the end of what is written to it.
type lastWords []byte

// lastWordsBytes leaves room for the exit code in the 1024 bytes that the cluster keeps of an error.
const lastWordsBytes = 900

func (w *lastWords) Write(p []byte) (int, error) {
	all := append(*w, p...)
	*w = all[max(0, len(all)-lastWordsBytes):]
	return len(p), nil
}
