// Package publish is the command walle append, which appends its arguments or the lines of its input to a stream.
//
// To test it: go test ./cmd/walle
package publish

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/interrupt"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/cmd/walle/stream"
	"github.com/walle-log/walle/internal/quote"
)

// options are the flags of walle append.
type options struct {
	cluster client.Flags
	whole   bool
	format  string
	wait    time.Duration
}

// Command returns the command walle append.
func Command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "append [flags] STREAM [ENTRY…]",
		Short: "Append arguments, or lines of the standard input, to a stream",
		Long: `Append entries to a stream: the arguments, all or none, or else each line of the
standard input as soon as it arrives.

For a stream of bytes, or one with a single column, an entry is the value itself.
For a stream with several columns it is a JSON object, and columns that it leaves
out get their defaults. Arguments of the form COLUMN=VALUE together make one row.

The command claims the stream while it runs, unless the stream is shared. If its
node fails, it continues on the next one, and neither loses nor repeats an entry.
If it has to give up, it says which entries were appended. For files, "walle load"
is faster, and can also resume after it was stopped.`,
		Example: `  walle append log 'backup done'
  walle append orders customer=anna amount=2.50
  walle append orders '{"customer": "ben", "amount": 0.8}'
  journalctl -f -o json | walle append log
  walle tail --all --json log | walle append --format jsonl copy
  walle append --whole images <logo.png`,
		ValidArgsFunction: stream.Complete,
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case o.whole && len(args) > 1:
				return errors.New("--whole reads the standard input, and takes no entries as arguments")
			case o.format != "" && o.format != formatLines && o.format != formatJSON:
				return fmt.Errorf("--format: %q is neither jsonl nor lines", o.format)
			case o.wait < 0:
				return errors.New("--wait cannot be negative")
			}
			return stream.OneName(cmd, args[:min(len(args), 1)])
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			done, err := o.run(cmd, args[0], args[1:])
			if err != nil {
				return client.Explain(err)
			}
			return output.New(cmd).Result(done, done.String())
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.whole, "whole", false, "append all of the standard input as one entry")
	f.StringVar(&o.format, "format", "", "jsonl if each entry is a JSON object of columns, lines if it is the value itself")
	f.DurationVar(&o.wait, "wait", 15*time.Second, "how long to wait if the stream has another writer")
	output.Register(f)
	o.cluster.Register(f)
	return cmd
}

func (o options) run(cmd *cobra.Command, name string, entries []string) (receipt, error) {
	ctx := cmd.Context()
	cfg, err := o.cluster.Config(output.Warner(cmd))
	if err != nil {
		return receipt{}, err
	}
	w, err := newWriter(ctx, cfg, name, o.wait, output.Warner(cmd))
	if err != nil {
		return receipt{}, err
	}
	defer w.Close()
	w.target.inputFormat = o.format
	in := interrupt.Reader(ctx, cmd.InOrStdin())
	var rows []row
	switch {
	case o.whole:
		rows, err = w.target.readWhole(ctx, in)
	case len(entries) > 0:
		rows, err = w.target.parseArguments(entries)
	}
	if err != nil {
		return receipt{}, err
	}
	if err := w.start(ctx); err != nil {
		return receipt{}, err
	}
	if rows != nil {
		err = w.insert(ctx, rows)
	} else {
		if terminal.IsInput(cmd.InOrStdin()) {
			output.Warner(cmd)("each line that you type is appended; end with Ctrl-D")
		}
		err = w.appendLines(ctx, in)
	}
	return w.done, err
}

// receipt describes what was acknowledged. In a shared stream, other writers' entries may lie between the first and
// the last id.
type receipt struct {
	Stream  string `json:"stream"`
	Entries int64  `json:"entries"`
	First   int64  `json:"first_entry_id,omitempty"`
	Last    int64  `json:"last_entry_id,omitempty"`
}

func (r *receipt) add(g group) {
	r.Entries, r.First, r.Last = r.Entries+g.size, cmp.Or(r.First, g.last-g.size+1), g.last
}

func (r receipt) String() string {
	name := quote.Word(r.Stream)
	switch r.Entries {
	case 0:
		return "appended nothing to " + name
	case 1:
		return fmt.Sprintf("appended entry %d to %s", r.First, name)
	}
	return fmt.Sprintf("appended %s entries to %s, ids %d to %d", output.Count(r.Entries), name, r.First, r.Last)
}
