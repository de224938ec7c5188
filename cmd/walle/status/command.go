// Package status is walle status, which says whether a cluster is well. It shows walle.health of whichever node
// answers.
//
// To test it: go test ./cmd/walle/status ./cmd/walle
package status

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/exit"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/internal/backoff"
)

// These are the exit codes of the verdicts other than "well". They avoid 2, which Go's runtime uses, and 1, which any
// command uses after an error.
const (
	ExitDegraded = 3
	ExitDown     = 4
)

type options struct {
	cluster client.Flags
	wait    bool
	timeout time.Duration
}

// Command returns walle status.
func Command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Say whether the cluster is well, why not, and what to do next",
		Long: `Prints a verdict, its reasons and the next step. It asks all hosts of --dsn at
once, checks that they belong to one cluster, and answers within two seconds
even if nodes hang. A host that has begun to answer gets up to 15 seconds. It
also says whether the cluster would survive the loss of a host, a zone or a
region, which never changes the exit code.

Exit codes:
  0  well      all nodes answer, all copies are complete, and all work advances
  3  degraded  all streams take appends, but something needs attention
  4  down      some streams cannot take appends, or no host answers
  1  the command line is wrong, or a login or a certificate was refused

With --wait, problems of consumers, services, the archive and backups are
printed, but leave the exit code at 0.`,
		Example: `  walle status --dsn 10.0.0.1,10.0.0.2,10.0.0.3
  systemctl restart walle && walle status --wait --timeout 10m`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.run(cmd.Context(), output.New(cmd), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	o.cluster.Register(f)
	f.BoolVar(&o.wait, "wait", false, "first wait until all nodes answer and all copies are complete")
	f.DurationVar(&o.timeout, "timeout", 0, "how long --wait waits at most; 0 is no limit")
	output.Register(f)
	return cmd
}

func (o *options) run(ctx context.Context, out output.Printer, stderr io.Writer) error {
	switch {
	case o.timeout < 0:
		return errors.New("--timeout cannot be negative")
	case o.timeout > 0 && !o.wait:
		return errors.New("--timeout needs --wait")
	}
	cfg, err := o.cluster.Config(nil)
	if err != nil {
		return err
	}
	r, err := o.obtain(ctx, cfg, stderr)
	if err != nil {
		return err
	}
	switch err := r.print(out); {
	case err != nil:
		return err
	case r.Status == down:
		return &exit.Error{Code: ExitDown}
	case o.wait && r.unsettled() == nil && r.nodesWell(): // the other problems are no reason to stop a rolling restart
	case r.Status != well, o.wait && r.unsettled() != nil:
		return &exit.Error{Code: ExitDegraded}
	}
	return nil
}

// waitPause is the time between two questions of --wait.
const waitPause = 500 * time.Millisecond

// obtain returns the first report, or with --wait the one that ends the wait. It says on stderr what it waits for.
func (o *options) obtain(ctx context.Context, cfg *pgx.ConnConfig, stderr io.Writer) (report, error) {
	var told finding
	for began := time.Now(); ; backoff.Sleep(ctx, waitPause) {
		q := inquire(ctx, cfg)
		r, err := q.verdict()
		f := r.unsettled()
		last := !o.wait || f == nil || o.timeout > 0 && time.Since(began) >= o.timeout
		if err == nil && last {
			q.complete(ctx, &r)
		}
		q.close()
		if ctx.Err() != nil {
			return r, errors.New("interrupted")
		}
		if err != nil || last {
			return r, err
		}
		if f.Problem != told.Problem || f.Node != told.Node {
			told = *f
			fmt.Fprintf(stderr, "waiting: %s\n", output.Escape(f.Reason))
		}
	}
}
