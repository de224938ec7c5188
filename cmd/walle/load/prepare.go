package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/rowcheck"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/cmd/walle/load/table"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/query/datum"
)

// preparation is all that a load does before it claims the stream.
type preparation struct {
	*options
	cmd    *cobra.Command
	bar    *terminal.Bar
	say    func(text string)
	cfg    *pgx.ConnConfig
	stream string
	inputs []input

	loaded int64 // how many of the input's first rows this run will not append

	streamID int64 // the id of the stream for which the files were checked
	keys     []uniqueKey

	greatest int64 // the highest number that the files supply for the counter's column
	counted  int64 // the counter is known to have passed this number
}

// prepare checks the files against the stream, and creates the stream if the flags ask for that. It returns the
// columns, or nil for a stream of bytes, and leaves each input ready to be read.
func (p *preparation) prepare(ctx context.Context) ([]table.Column, error) {
	columns, err := p.describe(ctx)
	if err != nil {
		return nil, err
	}
	if err := p.checkFlags(columns); err != nil {
		return nil, err
	}
	if holdsBytes(columns) {
		columns = nil
	}
	creating := columns == nil && p.table.create
	generates := slices.ContainsFunc(columns, isGenerated)
	if creating || generates || p.dryRun {
		if err := p.keepPipes(ctx, columns, creating || p.dryRun); err != nil {
			return nil, err
		}
	}
	if generates {
		if columns, err = p.givenColumns(ctx, columns); err != nil {
			return nil, err
		}
	}
	var chosen []table.Choice
	if creating {
		if chosen, err = p.design(ctx); err != nil {
			return nil, err
		}
		for _, c := range chosen {
			c.Number = newNumber(len(columns), p.table.shared && p.table.key != "")
			columns = append(columns, c.Column)
		}
	}
	if err := p.check(ctx, columns); err != nil {
		return nil, err
	}
	if creating {
		err = p.create(ctx, createStatement(p.stream, chosen, p.table.shared))
	} else if columns != nil {
		err = p.connected(ctx, func(conn *pgx.Conn) error { return p.checkConstraints(ctx, conn, columns) })
	}
	if err == nil && p.dryRun {
		err = p.count(ctx, columns != nil)
	} else if err == nil {
		err = p.advanceCounter(ctx, columns, p.greatest)
	}
	return columns, err
}

// connected calls the function use with a session that has no claim.
func (p *preparation) connected(ctx context.Context, use func(*pgx.Conn) error) error {
	s := newSQLSession(p.cfg, p.stream, p.say)
	defer s.Close()
	return client.Explain(s.Retry(ctx, func() (bool, error) {
		if err := s.Connect(ctx); err != nil {
			return false, err
		}
		return false, use(s.Conn)
	}))
}

// describe returns the stream's columns, or nil if it does not exist. It notes the stream's id and the session's
// time zone.
func (p *preparation) describe(ctx context.Context) (columns []table.Column, err error) {
	err = p.connected(ctx, func(conn *pgx.Conn) error {
		if p.streamID, err = readStreamID(ctx, conn, p.stream); err != nil {
			return err
		}
		if columns, err = readColumns(ctx, conn, p.stream); err != nil || holdsBytes(columns) {
			return err
		}
		if p.keys, err = readKeys(ctx, conn, p.stream); err != nil {
			return err
		}
		markUnique(p.keys, columns)
		p.table.Zone, err = datum.SettingZone(conn.PgConn().ParameterStatus("TimeZone"))
		return err
	})
	return columns, err
}

func (p *preparation) checkFlags(columns []table.Column) error {
	flag := p.table.given()
	if p.fromRow > 0 {
		flag = "--from-row"
	}
	switch bytes := holdsBytes(columns); {
	case columns == nil && !p.table.create:
		return errNoStream(p.stream)
	case bytes && flag != "":
		return fmt.Errorf("%s is for a stream with columns, but stream %s holds bytes, one line in each entry",
			flag, p.stream)
	case !bytes && p.fromLine > 0:
		return fmt.Errorf("stream %s has columns, so the load counts rows and not lines. Use --from-row", p.stream)
	case p.table.skipExisting && !hasUniqueKey(columns):
		return fmt.Errorf("--skip-existing needs a stream with a PRIMARY KEY or UNIQUE columns that are NOT NULL, and %s has none", p.stream)
	case p.dryRun && hasUniqueKey(columns) && !p.table.skipExisting:
		p.say("a dry run does not look for keys that exist. " + hintSkipExisting)
	case columns != nil && p.table.create:
		p.say(fmt.Sprintf("stream %s exists, and keeps its columns", p.stream))
	}
	return nil
}

func errNoStream(stream string) error {
	return client.Explain(&pgconn.PgError{Severity: "ERROR", Code: codeNoStream,
		Message: fmt.Sprintf("relation %q does not exist", stream),
		Hint: "Create it first: CREATE STREAM " + pgx.Identifier{stream}.Sanitize() +
			". Or add --create, which gives it a column for each field of a CSV or JSON Lines file."})
}

// keepPipes copies the pipes among the inputs to temporary files, so that they can be read before the load. Unless
// whole is set, it may copy only the beginning of the last pipe.
func (p *preparation) keepPipes(ctx context.Context, columns []table.Column, whole bool) (err error) {
	for i := 0; i < len(p.inputs) && err == nil; i++ {
		switch in := &p.inputs[i]; {
		case in.info != nil:
		case whole || i < len(p.inputs)-1:
			err = in.keep(ctx, 0)
		default:
			err = p.keepBeginning(ctx, in, columns)
		}
	}
	return err
}

// quietPass returns a reader that prints no notes, and a function that updates the progress bar. The notes are printed
// later, when the lines are appended.
func (p *preparation) quietPass(columns bool, what string) (*reader, func()) {
	r := &reader{say: func(string) {}, columns: columns, partial: true}
	show := showProgress(p.cmd, p.bar, r, p.inputs)
	return r, func() { show(what) }
}

// design chooses the columns of a new stream.
func (p *preparation) design(ctx context.Context) ([]table.Choice, error) {
	designer := table.NewDesigner(p.table.Options)
	r, progress := p.quietPass(true, "choosing types")
	for _, in := range p.inputs {
		if err := r.scan(ctx, in, progress, designer.Add); err != nil {
			return nil, err
		}
	}
	p.table.Designed = true
	return designer.Columns(p.table.key, p.table.shared && p.table.key != "")
}

// givenColumns returns the columns that the load supplies. It omits the generated columns that no file has, which the
// node then fills in.
func (p *preparation) givenColumns(ctx context.Context, columns []table.Column) ([]table.Column, error) {
	if len(columns) == 1 {
		return columns, nil
	}
	fields := table.NewFields(columns, p.table.Options)
	r, progress := p.quietPass(true, "finding columns")
	for _, in := range p.inputs {
		if err := r.scan(ctx, in, progress, fields.Add); err != nil {
			return nil, err
		}
	}
	all := columns
	var err error
	switch columns, p.table.Objects, err = fields.Choose(p.say); {
	case err != nil:
		return nil, err
	case len(columns) == 0:
		return nil, fmt.Errorf("the input has no column of %s", p.stream)
	case p.table.skipExisting && !hasUniqueKey(columns):
		return nil, fmt.Errorf("--skip-existing needs the key of %s in the input", p.stream)
	}
	for _, c := range all {
		if !slices.ContainsFunc(columns, func(g table.Column) bool { return g.Number == c.Number }) {
			p.table.Omitted = append(p.table.Omitted, c.Name)
		}
	}
	return columns, nil
}

func (p *preparation) check(ctx context.Context, columns []table.Column) error {
	for i := range p.inputs {
		if columns != nil {
			p.inputs[i].rows = table.NewConverter(columns, p.table.Options)
		}
		p.inputs[i].anyLines = p.table.Format == table.Lines
	}
	r, progress := p.quietPass(columns != nil, "checking")
	err := r.check(ctx, p.inputs, progress)
	p.greatest = r.tally.Counter
	return err
}

// checkConstraints tests the rows against the stream's CHECK constraints.
func (p *preparation) checkConstraints(ctx context.Context, conn *pgx.Conn, columns []table.Column) error {
	var names []string
	for _, c := range columns {
		names = append(names, c.Name)
	}
	checker, err := rowcheck.New(ctx, conn, p.stream, names, pgx.BinaryFormatCode)
	if checker == nil {
		return err
	}
	r, progress := p.quietPass(true, "testing constraints")
	for _, in := range p.inputs {
		if !in.repeatable() {
			continue
		}
		err := r.scan(ctx, in, progress, func(text table.Source, yield func([]byte) bool) error {
			var refusal error
			err := in.rows.Rows(text, func(row []byte) bool {
				if r.tally.Rows > p.loaded {
					refusal = checker.Add(ctx, fmt.Sprint("line ", r.tally.Line), table.Values(row, columns))
				}
				return refusal == nil && yield(row)
			})
			return cmp.Or(refusal, checker.Flush(ctx), err)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// create shows the statement, and runs it.
func (p *preparation) create(ctx context.Context, statement string) error {
	p.bar.Clear()
	if _, err := fmt.Fprintln(p.cmd.OutOrStdout(), statement+";"); err != nil || p.dryRun {
		return err
	}
	return p.connected(ctx, func(conn *pgx.Conn) (err error) {
		if _, err = conn.Exec(ctx, statement); err == nil {
			p.streamID, err = readStreamID(ctx, conn, p.stream)
		}
		return err
	})
}

// count ends a dry run by printing the notes that a load would print, and the number of lines or rows.
func (p *preparation) count(ctx context.Context, columns bool) error {
	var n int64
	r := &reader{say: p.say, columns: columns}
	err := r.read(p.inputs, func([]byte) bool { n++; return ctx.Err() == nil })
	if errors.Is(err, errStopped) {
		return ctx.Err()
	}
	m := &mark{Rows: columns, Lines: n, Skipped: max(p.fromLine, p.fromRow, 1) - 1}
	if err == nil && n < m.Skipped {
		err = m.errTooShort(n)
	}
	if err != nil {
		return err
	}
	r.account()
	p.bar.Clear()
	_, err = fmt.Fprintf(p.cmd.OutOrStdout(), "%s can be loaded into stream %s%s\n",
		plural.Count(m.appended(), m.unit(), m.unit()+"s"), p.stream, m.beginning())
	return err
}
