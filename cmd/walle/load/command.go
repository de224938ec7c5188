package load

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/interrupt"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/cmd/walle/stream"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/quote"
)

// options are the flags of walle load.
type options struct {
	cluster  client.Flags
	resume   string
	restart  bool
	fromLine int64
	fromRow  int64
	dryRun   bool
	table    tableFlags
}

// Command returns the command walle load.
func Command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "load [flags] STREAM FILE…",
		Short: "Append files, such as CSV or JSON Lines, to a stream",
		Long: `Append the rows or lines of files to a stream.

For a stream with columns, the files are CSV, TSV or JSON, and fields go
to columns by name. --create makes such a stream from the files. The delimiter,
the header, the decimal separator and the order of day and month are detected;
where a file leaves them open, the command fails and names the flag to add.

For a stream of bytes, each line becomes an entry, byte for byte. "\n" and
"\r\n" end a line.

Files may be compressed by gzip or zstd; - is the standard input. The command
checks the files first. It then claims the stream, and waits for it if another
program has it. A shared stream needs no claim.

If the command is interrupted or killed, or you do not know whether it has ended,
run it again: it continues where it stopped, and each line is in the stream once.
Of a file that has grown, it appends the new lines. The progress is kept in
FILE.load, next to the first file. Leave out --restart when you continue. If a
node stops, the command continues with another one.

The exit code is 0 if all lines are in the stream, otherwise 1.`,
		Example: `  walle load orders events.jsonl
  walle load --create --key customer sales sales.csv
  walle load --dsn app@10.0.0.1:7432,10.0.0.2:7432 orders january.jsonl.gz february.jsonl.zst
  tail -F access.log | walle load requests -`,
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) < 2:
				return errors.New("load what? Give a stream and one or more files, or - for the standard input")
			case cmd.Flags().Changed("from-line") && o.fromLine < 1:
				return errors.New("--from-line: the first line is 1")
			case cmd.Flags().Changed("from-row") && o.fromRow < 1:
				return errors.New("--from-row: the first row is 1")
			}
			return o.table.read()
		},
		ValidArgsFunction: stream.CompleteWithFiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			err := o.run(cmd, args[0], args[1:])
			if err == context.Canceled {
				return interrupt.Err
			}
			return err
		},
	}
	f := cmd.Flags()
	o.cluster.Register(f)
	f.StringVar(&o.resume, "resume", "", "`file` for the progress (default: FILE.load; none for a pipe of the shell)")
	f.BoolVar(&o.restart, "restart", false, "append the lines even if an earlier run has appended them")
	f.Int64Var(&o.fromLine, "from-line", 0,
		"append the lines from this `number` on, counted through all files")
	f.Int64Var(&o.fromRow, "from-row", 0, "like --from-line, for a stream with columns: the `number` of a row")
	f.BoolVar(&o.dryRun, "dry-run", false, "check the files and show what --create would choose, but change nothing")
	o.table.register(f)
	cmd.MarkFlagsMutuallyExclusive("from-line", "from-row")
	cmd.MarkFlagsMutuallyExclusive("skip-existing", "from-row")
	return cmd
}

func (o *options) run(cmd *cobra.Command, stream string, names []string) error {
	bar := terminal.NewByteBar(cmd.ErrOrStderr())
	defer bar.Clear()
	say := func(text string) { bar.Line("walle: " + text) }
	cfg, err := o.cluster.Config(say)
	if err != nil {
		return err
	}
	s, err := o.start(cmd.Context(), names)
	if err != nil {
		return err
	}
	loaded := s.loaded()
	if o.dryRun {
		s.file = ""
	}
	unlock, err := s.file.lock()
	if err != nil {
		return err
	}
	defer unlock()
	defer closeKept(s.inputs)
	if err := s.declare(stream); err != nil {
		return err
	}

	p := &preparation{options: o, cmd: cmd, bar: bar, say: say, cfg: cfg, stream: stream, inputs: s.inputs, loaded: loaded}
	columns, err := p.prepare(cmd.Context())
	if err != nil && s.fromLine > 0 && !o.dryRun {
		err = errUnbegun(err, cmd)
	}
	if err != nil || o.dryRun {
		return err
	}
	s.columns, s.streamID = columns != nil, p.streamID
	r := &reader{say: say, columns: s.columns}
	show := showProgress(cmd, bar, r, s.inputs)
	cluster := newSQLSession(cfg, stream, say)
	defer cluster.Close()
	s.feed = startFeed(batchSize(columns), func(yield func([]byte) bool) error { return r.read(s.inputs, yield) })
	l := &loader{
		appender: &cluster.Appender,
		connect:  func(ctx context.Context) (session, claim, error) { return cluster.open(ctx, columns) },
		begin:    s.mark,
		store:    s.file.write,
		feed:     s.feed,
		say:      say,
	}
	if s.file != "" {
		l.resume = commandLine(cmd, false)
	}
	l.progress = func(n int64) { show(plural.Count(n, l.mark.unit(), l.mark.unit()+"s")) }
	defer l.feed.stop()
	if o.table.skipExisting {
		f := &filler{appender: l.appender, connect: l.connect, feed: l.feed, streamID: p.streamID, keys: p.keys, progress: show}
		if err := f.run(cmd.Context()); err != nil {
			return f.explain(err, cmd)
		}
		r.account()
		bar.Clear()
		return errors.Join(f.finish(cmd.OutOrStdout(), s), p.advanceCounter(cmd.Context(), columns, r.tally.Counter))
	}
	err = l.run(cmd.Context())
	if hasUniqueKey(columns) && client.Code(err) == codeOtherData && !isGeneratedKey(err, p.keys, columns) {
		return fmt.Errorf("%w\n%s. %s", client.Explain(err), l.mark.summary(), l.mark.hintSkipExisting())
	} else if err != nil {
		return l.explain(err, cmd, s)
	}
	r.account()
	bar.Clear()
	if !l.sent && l.mark.appended() > 0 {
		say(l.mark.noteOfRepeat())
	}
	err = s.end(l.mark)
	_, printErr := fmt.Fprintln(cmd.OutOrStdout(), l.mark.summary())
	// The counter is advanced again here, because rows from a pipe were not checked first.
	return errors.Join(err, printErr, p.advanceCounter(cmd.Context(), columns, r.tally.Counter))
}

// descriptor matches the names that a shell gives to its pipes, as for <(…). A progress file cannot be created next to
// such an input.
var descriptor = regexp.MustCompile(`^(-|/dev/stdin|(/dev|/proc/[^/]+)/fd/\d+)$`)

func (o *options) start(ctx context.Context, names []string) (s start, err error) {
	if names = withoutMarks(names, o.resume); len(names) == 0 {
		return s, errors.New("the files hold the progress of a load, not its input")
	}
	s = start{file: markFile(o.resume), named: o.resume != "", fromLine: max(o.fromLine, o.fromRow)}
	s.columns = o.fromRow > 0 // a guess, until the stream's definition is known
	if !s.named && !descriptor.MatchString(names[0]) {
		s.file = markFile(names[0] + markSuffix)
	}
	if o.restart {
		s.restart, s.fromLine = true, max(s.fromLine, 1)
	}
	s.inputs, err = findInputs(ctx, names)
	return s, err
}

// showProgress starts the bar for one pass over the inputs, and returns the function that updates it. If the output is
// not a terminal, no progress is shown, because a load from a pipe may run for ever.
func showProgress(cmd *cobra.Command, bar *terminal.Bar, r *reader, inputs []input) func(what string) {
	if !terminal.Is(cmd.ErrOrStderr()) {
		return func(string) {}
	}
	var total uint64
	for _, in := range inputs {
		if in.info == nil {
			total = terminal.Unknown
			break
		}
		total += uint64(in.info.Size())
	}
	bar.Start(0, total)
	return func(what string) { bar.Add(r.bytes.Swap(0), what) }
}

// summary says which lines are in the stream.
func (m *mark) summary() string {
	return plural.Count(m.appended(), m.unit()+" is", m.unit()+"s are") + " in stream " + m.Stream + m.beginning()
}

// noteOfRepeat explains why a run has had nothing to append.
func (m *mark) noteOfRepeat() string {
	if m.Skipped == 0 {
		return "an earlier run has appended all of this input, so this one has appended nothing. --restart appends it again"
	}
	return fmt.Sprintf("an earlier run was told to begin with %s %d, and has appended the rest, so this one has "+
		"appended nothing. --restart appends all of this input", m.unit(), m.Skipped+1)
}

// beginning returns the end of a summary that says where the load began, if the first lines were skipped.
func (m *mark) beginning() string {
	if m.Skipped == 0 {
		return ""
	}
	return fmt.Sprintf(", from %s %d of the input on", m.unit(), m.Skipped+1)
}

// hintSkipExisting returns the hint to use --skip-existing. If this load skipped its first rows, the hint warns that
// --skip-existing reads all rows.
func (m *mark) hintSkipExisting() string {
	if m.Skipped == 0 {
		return hintSkipExisting
	}
	return fmt.Sprintf("%s. That takes no --from-row, and also appends the missing ones among rows 1 to %d",
		hintSkipExisting, m.Skipped)
}

// errUnbegun explains the error of a run that has --restart, --from-line or --from-row, and that has not saved any
// progress.
func errUnbegun(err error, cmd *cobra.Command) error {
	if cmd.Context().Err() != nil {
		err = interrupt.Err
	}
	return fmt.Errorf("%w\nNothing was appended. To try again: %s", err, commandLine(cmd, true))
}

// explain adds to an error how many lines are in the stream, and how to append the rest.
func (l *loader) explain(err error, cmd *cobra.Command, s start) error {
	if errors.As(err, new(conflictError)) {
		return err
	}
	err = client.Explain(err)
	if cmd.Context().Err() != nil {
		err = interrupt.Err
	}
	switch m := l.mark; {
	case !l.saved && s.fromLine > 0:
		return errUnbegun(err, cmd)
	case !l.saved || !l.reconciled:
		return err
	case m.Pending != nil && l.resume == "":
		return fmt.Errorf("%w\n%s. To continue, give the same input again. The load %v", err, m.summary(),
			l.errUndecidable(m.Lines+1, m.reach(), "their append got no answer"))
	case m.Pending != nil:
		return fmt.Errorf("%w\n%s, and perhaps the next %d. To continue: %s", err, m.summary(), m.Pending.Lines, l.resume)
	case l.resume == "":
		return fmt.Errorf("%w\n%s. To continue, give the same input with --from-%s %d",
			err, m.summary(), m.unit(), m.Lines+1)
	}
	return fmt.Errorf("%w\n%s. To continue: %s", err, l.mark.summary(), l.resume)
}

// commandLine returns the command line of this run, with any password masked. withStart keeps the flags that say where
// to begin.
func commandLine(cmd *cobra.Command, withStart bool) string {
	words := []string{cmd.CommandPath()}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		switch value := f.Value.String(); {
		case !withStart && (f.Name == "restart" || f.Name == "from-line" || f.Name == "from-row"):
		case f.Name == "null":
			for _, word := range f.Value.(pflag.SliceValue).GetSlice() {
				words = append(words, "--null", quote.Word(word))
			}
		case f.NoOptDefVal == value:
			words = append(words, "--"+f.Name)
		case f.NoOptDefVal != "":
			words = append(words, "--"+f.Name+"="+value)
		default:
			words = append(words, "--"+f.Name, quote.Word(client.Redact(value, []string{value})))
		}
	})
	args := cmd.Flags().Args()
	if slices.ContainsFunc(args, func(arg string) bool { return arg != stdin && strings.HasPrefix(arg, "-") }) {
		words = append(words, "--")
	}
	for _, arg := range args {
		words = append(words, quote.Word(arg))
	}
	return strings.Join(words, " ")
}
