// Package scripts is the command walle test, which runs a user's SQL logic tests. Package internal/slt is the runner.
//
//	command.go  the flags; start here
//	file.go     finds, reads and rewrites the scripts
//	site.go     where a script runs: on a temporary cluster, or on that of --dsn
//	suite.go    runs the scripts, prints the verdicts, and chooses the exit code
//
// To test it: go test ./cmd/walle -run TestScripts
package scripts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/exit"
)

// Exit codes of walle test. As in walle verify, 1 is a finding, and 2 means that the result is incomplete.
const (
	ExitFailed = 1
	ExitNotRun = 2
)

// options are the flags of walle test.
type options struct {
	cluster client.Flags
	nodes   int
	timeout time.Duration
	rewrite bool
}

const help = `Run SQL logic tests: scripts of statements, and the answers that they must get.
A directory stands for all .slt files in and below it. A script stops at its
first failure. docs/guide/test.md describes the format.

Each script gets an empty, temporary cluster on loopback, which is deleted
afterwards. PGHOST and libpq's other variables are ignored.

With --dsn, the scripts really run on that cluster: what they append, change or
drop stays so. Only the directive "stream NAME" is guarded. It refuses a stream
that exists, and the stream that it creates is dropped when the script ends.

The exit code is 0 if all scripts pass, and 1 if one fails. It is 2 if one could
not be run or checks nothing, or if the command line is wrong.`

// Command returns walle test.
func Command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "test {FILE | DIR}...",
		Short: "Run SQL logic tests on a temporary cluster, or on yours",
		Long:  help,
		Example: `  walle test fencing.slt
  walle test --rewrite tests
  walle test --dsn staging1,staging2,staging3 --certs certs smoke.slt`,
		Args: func(cmd *cobra.Command, args []string) error { return notRun(o.check(cmd, args)) },
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(cmd.Context(), args, cmd.OutOrStdout()) },
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return notRun(cmd.Root().FlagErrorFunc()(cmd, err))
	})
	f := cmd.Flags()
	o.cluster.Register(f)
	f.Lookup("dsn").Usage = "run the scripts on the cluster at this `address`, not on a temporary one; its hosts are the nodes 1, 2, …"
	f.IntVar(&o.nodes, "nodes", 3, `nodes of the temporary cluster, unless the script says "nodes N"`)
	f.DurationVar(&o.timeout, "timeout", 30*time.Second, "how long a record may wait for its answer or notice, or retry")
	f.BoolVar(&o.rewrite, "rewrite", false, "write the actual rows, counts and errors into the scripts")
	return cmd
}

// notRun gives an error, unless it is nil, the exit code ExitNotRun.
func notRun(err error) error {
	if err == nil {
		return nil
	}
	return &exit.Error{Code: ExitNotRun, Err: err}
}

func (o *options) check(cmd *cobra.Command, args []string) error {
	given := cmd.Flags().Changed
	switch {
	case len(args) == 0:
		return errors.New("test what? Name a script, or a directory with .slt files")
	case o.timeout <= 0:
		return errors.New("--timeout must be positive")
	case o.nodes < 1 || o.nodes > nodesMost:
		return fmt.Errorf("--nodes must be 1 to %d", nodesMost)
	case given("dsn") && given("nodes"):
		return errors.New("--nodes is for a temporary cluster; with --dsn, the nodes are its hosts")
	case given("dsn"):
		return o.cluster.CheckNamesCluster()
	case given("certs"):
		return errors.New("--certs needs --dsn: a temporary cluster has no certificates")
	}
	return nil
}

// run reads all scripts before it runs the first, so that a mistake in one of them changes nothing on a cluster.
func (o *options) run(ctx context.Context, paths []string, out io.Writer) error {
	var where site = temporary{nodes: o.nodes}
	if o.cluster.DSN != "" {
		cfg, err := o.cluster.Config(nil)
		if err != nil {
			return notRun(err)
		}
		where = borrowed{cfg: cfg}
	}
	files, err := readFiles(paths, where.admit)
	if err != nil {
		return notRun(err)
	}
	if err := where.prepare(ctx); err != nil {
		return notRun(err)
	}
	s := &suite{site: where, timeout: o.timeout, rewrite: o.rewrite, out: out}
	return s.run(ctx, files)
}
