// Package tail is the command walle tail, which prints the last entries of a stream, and follows it.
//
// To test it: go test ./cmd/walle/tail ./cmd/walle
package tail

import (
	"cmp"
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/stream"
)

// options are the flags of walle tail.
type options struct {
	cluster client.Flags
	count   int64
	from    int64
	all     bool
	since   stream.Moment
	where   string
	follow  bool
	raw     bool
}

// Command returns the command walle tail.
func Command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "tail [flags] STREAM",
		Short: "Print the last entries of a stream, and follow new ones",
		Long: `Print the last entries of a stream, and with -f new ones as they are committed.
If a node fails, the command continues on the next one, and neither skips nor
repeats an entry.

A terminal gets a table. A pipe gets each entry at once, on a line that "walle
append" can read: its bytes, the value of its only column, or a JSON object of
its columns. The command fails at a value that a plain line cannot hold, such as
one with a line break. --json holds every value, and adds each entry's id, term
and time.

On the stream of a service, a terminal and --json also show the commands of the
Go client decoded, and label its snapshots.`,
		Example: `  walle tail orders
  walle tail -f --since 15m --where 'amount > 100' orders
  walle tail --all --where "data LIKE '%timeout%'" log | wc -l
  walle tail -f --from 5001 --json orders`,
		Args:              stream.OneName,
		ValidArgsFunction: stream.Complete,
		RunE:              func(cmd *cobra.Command, args []string) error { return o.run(cmd, args[0]) },
	}
	f := cmd.Flags()
	f.Int64VarP(&o.count, "entries", "n", 10, "begin with the last `number` of entries that match")
	f.Int64Var(&o.from, "from", 0, "begin at the entry with this `id`")
	f.BoolVar(&o.all, "all", false, "begin at the oldest entry")
	f.Var(&o.since, "since", `only entries appended since this time: 15m, 7d, or "2026-03-01 14:30"`)
	f.StringVar(&o.where, "where", "", "only entries that match this `condition` in SQL")
	f.BoolVarP(&o.follow, "follow", "f", false, "wait for new entries, until you press Ctrl-C")
	f.BoolVar(&o.raw, "raw", false, "print the only column as it is, even if it is null or has line breaks")
	output.Register(f)
	cmd.MarkFlagsMutuallyExclusive("entries", "from", "all")
	cmd.MarkFlagsMutuallyExclusive("raw", "json")
	output.RegisterFull(f)
	o.cluster.Register(f)
	return cmd
}

func (o options) run(cmd *cobra.Command, name string) error {
	switch given := cmd.Flags().Changed; {
	case o.count < 0:
		return errors.New("-n: the number of entries cannot be negative")
	case given("from") && o.from < 1:
		return errors.New("--from: the first id is 1")
	case given("since") && !given("entries"):
		o.all = true
	}
	d := newDisplay(output.New(cmd), o.raw)
	r := &reader{options: o, name: name, show: d.show, flush: d.lines.Flush}
	err := d.printer.WhileRead(cmd.Context(), func(ctx context.Context) error {
		return o.cluster.Resume(ctx, client.Resumption{
			Endless: o.follow,
			Warn:    output.Warner(cmd),
			Work:    func(conn *pgx.Conn) error { return r.read(ctx, conn) },
		})
	})
	return cmp.Or(d.flush(), err)
}
