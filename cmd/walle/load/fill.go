package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/appender"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/interrupt"
	"github.com/walle-log/walle/cmd/walle/load/table"
	"github.com/walle-log/walle/internal/plural"
)

const hintSkipExisting = "To leave out the rows whose keys exist, whatever their values, add --skip-existing"

// fillRows is the most rows in one INSERT of a filler.
const fillRows = 2000

// filler replaces the loader for --skip-existing. It appends only the rows whose unique keys the stream lacks. A row
// that is sent twice is skipped too. So the filler needs no progress file (see the type mark), and simply sends a batch
// again if it gets no answer.
type filler struct {
	appender *appender.Appender
	connect  func(context.Context) (session, claim, error)
	feed     *feed
	streamID int64 // the stream for which the input was checked
	keys     []uniqueKey
	progress func(what string)

	claim          claim // of the first session
	recoveries     int   // the stream's number of recoveries in the first session
	rows, appended int64
}

// run returns nil once the keys of all rows of the feed are in the stream.
func (f *filler) run(ctx context.Context) error {
	return f.appender.Retry(ctx, func() (progressed bool, err error) {
		s, c, err := f.connect(ctx)
		if err != nil {
			return false, err
		}
		shared, ok := s.(*sharedSession)
		if !ok || c.ID != f.streamID {
			return false, conflict("the name %s has passed to another stream since the command began", c.Name)
		}
		if f.claim.ID == 0 {
			f.claim, f.recoveries = c, shared.recoveries
		}
		before := f.rows
		err = f.useSession(ctx, shared)
		return f.rows > before, err
	})
}

func (f *filler) useSession(ctx context.Context, s *sharedSession) error {
	columns := s.form.(rowForm).columns
	target, most := f.firstTarget(columns), min(fillRows, math.MaxUint16/len(columns))
	for size := most; ; {
		rows, err := f.feed.peek(ctx, 1)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		rows = rows[:min(len(rows), size)]
		appended, err := insertMissing(ctx, s, target, rows)
		if key, ok := violatedKey(err, f.keys); ok && key.target(columns) != "" {
			// A row conflicts on a different one of the input's keys. Skip by that key from now on, and halve the
			// batch to find the row.
			target, size, appended = key.target(columns), len(rows)/2, 0
			if _, err = s.Conn.Exec(ctx, "ROLLBACK"); err == nil && size > 0 {
				continue
			}
		}
		if err != nil {
			return err
		}
		size = min(max(2*size, 1), most)
		f.rows, f.appended = f.rows+int64(len(rows)), f.appended+appended
		f.feed.discard(len(rows))
		f.progress(plural.Count(f.rows, "row", "rows"))
	}
	n, err := s.countRecoveries(ctx)
	if err == nil && n != f.recoveries {
		return errors.New("the stream has been recovered, which may have dropped some of the rows")
	}
	return err
}

// firstTarget returns the initial conflict target for ON CONFLICT. Without a target, an INSERT skips a row that
// conflicts on any key. That is wrong if the node generates one of the keys, because the table's counter may generate a
// number that an existing row already has. The new row would then be skipped as a duplicate.
func (f *filler) firstTarget(given []table.Column) (target string) {
	generated := false
	for _, k := range f.keys {
		generated, target = generated || k.target(given) == "", cmp.Or(target, k.target(given))
	}
	if !generated {
		return ""
	}
	return target
}

// insertMissing appends the rows whose keys the stream lacks, and returns how many it appended.
func insertMissing(ctx context.Context, s *sharedSession, target string, rows [][]byte) (int64, error) {
	columns := s.form.(rowForm).columns
	var values [][]byte
	tuples, numbers := make([]string, len(rows)), make([]string, len(columns))
	for i, row := range rows {
		for k := range numbers {
			numbers[k] = fmt.Sprint("$", len(values)+k+1)
		}
		tuples[i], values = "("+strings.Join(numbers, ",")+")", append(values, table.Values(row, columns)...)
	}
	b := new(pgconn.Batch)
	b.ExecParams("BEGIN ISOLATION LEVEL READ COMMITTED", nil, nil, nil, nil)
	b.ExecParams(fmt.Sprintf("SET LOCAL shared_stream_id = '%d'", s.Stream.ID), nil, nil, nil, nil)
	b.ExecParams(s.form.(rowForm).insert()+" VALUES "+strings.Join(tuples, ",")+" ON CONFLICT "+target+" DO NOTHING",
		values, nil, inBinary, nil)
	results, err := s.Conn.PgConn().ExecBatch(ctx, b).ReadAll()
	if err != nil {
		return 0, err
	}
	if err := s.form.confirm(ctx, s.Conn); err != nil {
		return 0, err
	}
	return results[len(results)-1].CommandTag.RowsAffected(), s.Commit(ctx)
}

func (f *filler) explain(err error, cmd *cobra.Command) error {
	if errors.As(err, new(conflictError)) {
		return err
	}
	if cmd.Context().Err() != nil {
		err = interrupt.Err
	}
	return fmt.Errorf("%w\nTo continue, with the same input: %s", client.Explain(err), commandLine(cmd, true))
}

// finish reports success, and removes the mark that a failed load of the same files has left.
func (f *filler) finish(out io.Writer, s start) error {
	_, err := fmt.Fprintf(out, "%s appended to stream %s, and %s\n", plural.Count(f.appended, "row was", "rows were"),
		f.claim.Name, plural.Count(f.rows-f.appended, "key was there already", "keys were there already"))
	m, _ := s.file.read() // a file that does not hold a load's progress is left alone
	isOwn := m != nil && !m.Ended && (m.belongsTo(f.claim) || m.unbegun())
	switch {
	case err != nil || !isOwn || !slices.Equal(m.Inputs, s.names()):
		return err
	case len(m.Others) == 0:
		return s.file.remove()
	}
	m.Others[0].Others = m.Others[1:]
	return s.file.write(m.Others[0])
}
