// Package outbox is the command walle outbox, which moves the rows of a PostgreSQL table into a stream.
//
// Start with package relay, which has the protocol. This package gives it a real table (table.go) and a real stream
// (stream.go), checks that they fit (shape.go, order.go, match.go, pairing.go), and begins again after each failure
// (runner.go) or change of the primary (primary.go). dry_run.go makes the same checks without a write.
//
// To test it: go test ./cmd/walle/outbox/...
package outbox

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime/debug"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
)

// options are the command line.
type options struct {
	cluster       client.Flags
	from          string
	table, stream string

	create bool
	key    string

	name, http           string
	lease, poll, timeout time.Duration

	dryRun, moveExisting bool

	drain     bool
	accepting bool
	accept    int64
}

// minTimeout is long enough for a node to report that it has no majority.
const minTimeout = 3 * time.Second

// gcPercent keeps the memory of a busy relay small. By default, its garbage would grow as large as the padding that
// main adds to the heap (see budget.PadHeap).
const gcPercent = 20

// Command returns the command walle outbox.
func Command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "outbox [flags] --from URL TABLE STREAM",
		Short: "Move the rows of a PostgreSQL table into a stream, exactly once",
		Long: `Move the committed rows of a PostgreSQL table into a stream, exactly once and in
order. ALL rows are DELETED from the table, so begin with --dry-run. Start the
command on several machines: one relays, and the others stand by.

TABLE is written as in SQL, and needs an indexed identity or serial column. The
stream must have all its other columns, and may have further optional ones. The
command keeps its state in the table TABLE_walle, which it creates.

It waits while PostgreSQL or the cluster is away. The exit code is 0 after SIGINT
or SIGTERM, 1 if a row or a column does not fit, and 4 if the stream is not what
the state expects, as after a restore. Then the message explains --accept.`,
		Example: `  walle outbox --from postgres://relay@pg1,pg2/shop --create --key customer --dry-run outbox orders
  walle outbox --from postgres://relay@pg1,pg2/shop --create --key customer outbox orders`,
		Args: o.check,
		RunE: o.run,
	}
	f := cmd.Flags()
	o.cluster.Register(f)
	f.StringVar(&o.from, "from", "", "the `URL` of the database; among several hosts, the primary is used")
	f.BoolVar(&o.create, "create", false, "create the stream from the table's columns if it does not exist")
	f.StringVar(&o.key, "key", "", "the `column` that --create makes the stream's key")
	f.StringVar(&o.name, "name", "", "`text` that others see as the writer (default: the host name)")
	o.name, _ = os.Hostname() // the name is only a label
	f.StringVar(&o.http, "http", "", "the `address` for metrics, such as :8009")
	f.DurationVar(&o.lease, "lease", 0, "how long standbys wait for a relay that has failed (default: the stream's lease)")
	f.DurationVar(&o.poll, "poll", 50*time.Millisecond, "the pause before looking for new rows")
	f.DurationVar(&o.timeout, "timeout", 15*time.Second, "connect again if a server takes longer to answer")
	f.BoolVar(&o.dryRun, "dry-run", false, "check everything, count the rows that would be moved and deleted, and change nothing")
	f.BoolVar(&o.moveExisting, "move-existing", false, "confirm the first start on a table that has rows, which are moved and deleted too")
	f.BoolVar(&o.drain, "drain", false, "exit when the table is empty")
	f.Int64Var(&o.accept, "accept", 0, "accept the stream as it is, if it ends with this `entry_id`, and exit")
	return cmd
}

func (o *options) check(cmd *cobra.Command, args []string) error {
	o.accepting = cmd.Flags().Changed("accept")
	switch {
	case len(args) != 2 || args[0] == "" || args[1] == "" || o.from == "":
		return errors.New("give a database, a table and a stream: walle outbox --from URL TABLE STREAM")
	case o.key != "" && !o.create:
		return errors.New("--key needs --create")
	case o.dryRun && o.accepting:
		return errors.New("give either --dry-run or --accept")
	case o.lease != 0 && (o.lease < 100*time.Millisecond || o.lease > time.Hour):
		return errors.New("--lease must be from 100ms to 1h")
	case o.poll < time.Millisecond:
		return errors.New("--poll must be at least 1ms")
	case o.timeout < minTimeout || o.timeout > time.Hour:
		return fmt.Errorf("--timeout must be from %v to 1h", minTimeout)
	}
	o.table, o.stream = args[0], args[1]
	return nil
}

func (o *options) run(cmd *cobra.Command, _ []string) (err error) {
	r := &runner{options: o, out: cmd.OutOrStdout(), log: slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))}
	if r.database, err = o.databaseConfig(); err != nil {
		return fmt.Errorf("--from: %w", err)
	}
	if r.nodes, err = o.cluster.Config(nil); err != nil {
		return err
	}
	if o.http != "" && !o.accepting && !o.dryRun {
		listener, err := net.Listen("tcp", o.http)
		if err != nil {
			return fmt.Errorf("--http: %w", err)
		}
		defer r.metrics.serve(listener, o)()
	}
	if os.Getenv("GOGC") == "" {
		defer debug.SetGCPercent(debug.SetGCPercent(gcPercent))
	}
	return r.run(cmd.Context())
}

func (o *options) databaseConfig() (*pgx.ConnConfig, error) {
	cfg, err := client.PostgresConfig(o.from)
	if err != nil {
		return nil, err
	}
	cfg.ConnectTimeout = cmp.Or(cfg.ConnectTimeout, client.Timeout)
	cfg.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	cfg.DefaultQueryExecMode = pgx.QueryExecModeExec // a pooler may not keep prepared statements
	cfg.RuntimeParams["client_encoding"] = "UTF8"
	cfg.RuntimeParams["application_name"] = cmp.Or(cfg.RuntimeParams["application_name"], "walle outbox")
	return cfg, nil
}
