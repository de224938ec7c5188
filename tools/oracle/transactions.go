package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// transactions runs interleavings on three nodes of a program, each session on its own node. It stops at the first
// answer that the judge rejects.
func (c *campaign) transactions(ctx context.Context, program string, out io.Writer) error {
	cluster, err := startNodes(ctx, program, 3)
	if err != nil {
		return err
	}
	defer cluster.Close()
	var conns []*pgconn.PgConn
	for _, dsn := range []string{c.dsn, c.dsn, cluster.DSN(1), cluster.DSN(2), cluster.DSN(3)} {
		conn, err := pgconn.Connect(ctx, dsn)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		conns = append(conns, conn)
	}
	first, end := 0, c.count
	if c.only >= 0 {
		first, end = c.only, c.only+1
	}
	steps, refusals := 0, 0
	for n := first; n < end; n++ {
		plan := newInterleaving(c.seed, n)
		j := &judge{name: fmt.Sprint("interleaving_", n), shape: plan.shape, own: conns[0], others: conns[1]}
		transcript, err := j.run(ctx, plan.steps, conns[2:])
		if err != nil {
			return fmt.Errorf("case %d on %s:\n%s%w", n, plan.shape.stream, transcript, err)
		}
		if c.only >= 0 {
			fmt.Fprint(out, transcript)
		}
		steps, refusals = steps+len(plan.steps), refusals+j.refusals
	}
	fmt.Fprintf(out, "%d interleavings, %d steps, %d refused after another session's commit\n", end-first, steps, refusals)
	return nil
}

// run runs the steps on a new stream, reads the stream at the end, and judges each answer.
func (j *judge) run(ctx context.Context, steps []step, sessions []*pgconn.PgConn) (transcript string, err error) {
	j.must(ctx, sessions[0], "create "+j.shape.stream)
	j.must(ctx, j.others, "create unlogged table RELATION "+j.shape.table)
	last := step{verb: verbBatch, sql: "select k, v from RELATION order by v, k"}
	open := make([]transaction, len(sessions))
	for _, s := range append(steps, last) {
		if s.verb == verbBegin || s.verb == verbBatch {
			j.must(ctx, sessions[s.session], "set read_consistency = "+consistencyOf(s.level))
		}
		got := j.send(ctx, sessions[s.session], s.sql)
		transcript += fmt.Sprintf("%d: %s -- %v\n", s.session, s.sql, got)
		if wrong := j.check(ctx, &open[s.session], s, got); wrong != nil || j.err != nil {
			return transcript, errors.Join(j.err, wrong)
		}
	}
	j.must(ctx, sessions[0], "drop stream RELATION")
	j.must(ctx, j.others, "drop table RELATION")
	return transcript, j.err
}

// consistencyOf returns the read_consistency that an isolation level needs in order to see what other nodes have
// acknowledged.
func consistencyOf(level string) string {
	if level == serializable {
		return "default"
	}
	return "linearizable"
}

// outcome is the answer to a Query.
type outcome struct {
	code     string   // the SQLSTATE; if it is set, the other fields are empty
	results  string   // all tags and rows
	inserted []string // in the format of shape.row
}

func (o outcome) String() string { return o.code + o.results }

// send runs a Query. It keeps the failure of a connection in j.err.
func (j *judge) send(ctx context.Context, conn *pgconn.PgConn, sql string) (o outcome) {
	results, err := conn.Exec(ctx, strings.ReplaceAll(sql, "RELATION", j.name)).ReadAll()
	if failed, ok := errors.AsType[*pgconn.PgError](err); ok {
		return outcome{code: failed.Code}
	}
	j.err = errors.Join(j.err, err)
	for _, r := range results {
		o.results += fmt.Sprintf("%s %s ", r.CommandTag, r.Rows)
		for _, row := range r.Rows {
			if r.CommandTag.Insert() {
				o.inserted = append(o.inserted, fmt.Sprintf(j.shape.row, string(row[0]), string(row[1])))
			}
		}
	}
	return o
}

// must is like send, for a Query that prepares a situation. It records any error in j.err.
func (j *judge) must(ctx context.Context, conn *pgconn.PgConn, sql string) {
	if o := j.send(ctx, conn, sql); o.code != "" {
		j.err = errors.Join(j.err, fmt.Errorf("%s: %s", sql, o.code))
	}
}
