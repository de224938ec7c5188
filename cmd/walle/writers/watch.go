package writers

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	walle "github.com/walle-log/walle/client"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/internal/backoff"
)

// journal prints changes of writers.
type journal struct {
	printer output.Printer
	table   *output.Table
}

func newJournal(cmd *cobra.Command) journal {
	p := output.New(cmd)
	return journal{p, p.LiveTable(
		output.Left("TIME"), output.Left("STREAM"), output.Left("LEADER"), output.Right("TERM"), output.Left("NODE"))}
}

func (j journal) add(name string, h holder) error {
	now := time.Now()
	if !j.printer.JSON {
		cells := []output.Cell{output.Faint.Cell(output.Time(now)), output.Cyan.Cell(name)}
		return j.table.Add(append(cells, h.cells()...)...)
	}
	change := map[string]any{"time": now.UTC(), "stream": name, "writer": nil, "term": nil, "node": nil}
	if h.Term != 0 {
		change["writer"], change["term"], change["node"] = h.Writer, h.Term, h.Node
	}
	return j.printer.Object(change)
}

// watchOne prints each change of one stream's writer. The node sends the changes, so there is no polling.
func watchOne(ctx context.Context, cmd *cobra.Command, cluster client.Flags, name string) error {
	var observer *walle.Client
	// The observer would wait for ever for a cluster at a mistyped address.
	err := cluster.Session(ctx, output.Warner(cmd), func(conn *pgx.Conn) error {
		observer = walle.NewFromConfig(conn.Config())
		return nil
	})
	if err != nil {
		return err
	}
	defer observer.Close()
	observer.Logger = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
	j := newJournal(cmd)
	for w, failure := range observer.Observe(ctx, name) {
		if err = failure; err == nil {
			err = j.add(name, holder{w.Term, w.Name, w.Node})
		}
		if err != nil {
			break
		}
	}
	if ctx.Err() != nil {
		err = nil
	}
	return cmp.Or(j.table.Flush(), err)
}

const pollEvery = time.Second

// watchAll prints the changes of all streams' writers. It polls, because a session can listen to only a limited number
// of streams, and not to streams that are created later.
func watchAll(ctx context.Context, cmd *cobra.Command, cluster client.Flags) error {
	j := newJournal(cmd)
	var known map[string]holder
	poll := func(conn *pgx.Conn) error {
		for {
			now, err := holders(ctx, conn)
			if err == nil {
				err = j.addChanges(known, now)
				known = now
			}
			if err != nil || !backoff.Sleep(ctx, pollEvery) {
				return err
			}
		}
	}
	err := cluster.Resume(ctx, client.Resumption{Endless: true, Warn: output.Warner(cmd), Work: poll})
	return cmp.Or(j.table.Flush(), err)
}

func holders(ctx context.Context, conn *pgx.Conn) (map[string]holder, error) {
	all := make(map[string]holder)
	rows, _ := conn.Query(ctx, "SELECT stream, term, coalesce(writer, ''), coalesce(node, '') FROM walle.writers")
	var name string
	var h holder
	_, err := pgx.ForEachRow(rows, []any{&name, &h.Term, &h.Writer, &h.Node}, func() error {
		all[name] = h
		return nil
	})
	return all, err
}

func (j journal) addChanges(before, now map[string]holder) error {
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(now))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if before[name] == now[name] {
			continue
		}
		if err := j.add(name, now[name]); err != nil {
			return err
		}
	}
	return nil
}
