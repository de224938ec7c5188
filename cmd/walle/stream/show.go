package stream

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
)

func showCommand(cluster *client.Flags) *cobra.Command {
	return &cobra.Command{
		Use:               "show STREAM",
		Aliases:           []string{"info"},
		Short:             "Show a stream's options, writer, columns, replicas and consumers",
		Args:              OneName,
		ValidArgsFunction: Complete,
		RunE:              action(show).on(cluster),
	}
}

const consumersQuery = `SELECT json_agg(c ORDER BY name) FROM walle.consumers AS c WHERE stream = $1`

const showQuery = `
	SELECT s.*, s.tail_entry_id - s.first_entry_id + 1 AS entries, r.bytes, w.writer, w.term, w.node AS writer_node,
		(SELECT json_agg(c) FROM (
			SELECT attname AS name, format_type(atttypid, atttypmod) AS type, attnotnull AS not_null,
				pg_get_expr(adbin, adrelid) AS "default"
			FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
			WHERE attrelid = to_regclass($2) AND attnum > 0 AND NOT attisdropped
				AND attname NOT IN ('entry_id', 'term', 'appended_at') ORDER BY attnum) AS c) AS columns,
		r.replica_states
	FROM walle.streams AS s
	LEFT JOIN (SELECT * FROM walle.writers WHERE stream = $1) AS w ON true,
	(SELECT max(bytes) AS bytes, json_agg(r ORDER BY node) AS replica_states
		FROM walle.replicas AS r WHERE stream = $1) AS r
	WHERE s.name = $1`

// details is all that is shown of a stream.
type details struct {
	summary
	Declared  []column  `json:"columns"`
	Replicas  []replica `json:"replica_states"`
	Consumers []Consumer
}

func show(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	objects, err := describe(cmd, conn, name)
	if err != nil {
		return err
	}
	if len(objects) == 0 {
		return Missing(cmd.Context(), conn, name)
	}
	p := output.New(cmd)
	if p.JSON {
		return p.Object(objects[0])
	}
	var d details
	if err := json.Unmarshal(objects[0], &d); err != nil {
		return err
	}
	var location output.Property
	if d.usesArchive() {
		location = archiveLocation(cmd, conn)
	}
	return d.print(p, location)
}

// describe returns the details of a stream as one object, or none if the stream is missing. A node that is cut off from the
// catalog can still confirm an independent stream with its members, but not the list of its consumers.
func describe(cmd *cobra.Command, conn *pgx.Conn, name string) ([]json.RawMessage, error) {
	const withConsumers = "SELECT *, (" + consumersQuery + ") AS consumers FROM (" + showQuery + ") AS s"
	objects, err := client.Objects(cmd.Context(), conn, withConsumers, name, SQL(name))
	if client.Code(err) != client.CannotConnectNow {
		return objects, err
	}
	objects, err = client.Objects(cmd.Context(), conn, showQuery, name, SQL(name))
	if err == nil {
		output.Warner(cmd)("the consumers are not shown, because this node cannot reach the catalog")
	}
	return objects, err
}

func (d details) print(p output.Printer, location output.Property) error {
	entries := output.Optional(d.Entries, output.Count)
	if d.Entries != nil && *d.Entries > 0 {
		entries.Text += fmt.Sprintf(", ids %d to %d", *d.First, *d.Tail)
	}
	return cmp.Or(
		output.Rows(p, append([]output.Property{
			output.Labeled("Stream", output.Cyan.Cell(d.Name)),
			output.Labeled("Created", output.Plain.Cell(output.Time(d.CreatedAt))),
			output.Labeled("Entries", entries),
			output.Labeled("Size", d.size()),
			output.Labeled("Writer", d.writer()),
			output.Labeled("Lease", output.Plain.Cell(output.Milliseconds(d.LeaseMS))),
			output.Labeled("Retention", d.retention()),
			output.Labeled("Key", output.Text(d.Key)),
			output.Labeled("Regions", output.Text(strings.Join(d.Regions, ", "))),
			output.Labeled("Copies", d.copies()),
		}, d.archiveProperties(location)...)),
		output.Section(p, d.Declared),
		output.Section(p, d.Replicas),
		output.Section(p, d.Consumers),
	)
}

type column struct {
	Name, Type, Default string
	NotNull             bool `json:"not_null"`
}

func (column) Columns() []output.Column {
	return []output.Column{output.Left("COLUMN"), output.Left("TYPE"), output.Left("DEFAULT")}
}

func (c column) Cells() []output.Cell {
	if c.NotNull {
		c.Type += " NOT NULL"
	}
	return []output.Cell{output.Plain.Cell(c.Name), output.Plain.Cell(c.Type), output.Text(c.Default)}
}

// replica is a row of walle.replicas.
type replica struct {
	Node, State, Damage string
	Reached             bool
	Missing             int64
	Flush, Lag, Bytes   *int64
}

func (replica) Columns() []output.Column {
	return []output.Column{
		output.Left("REPLICA"), output.Right("LAST ID"), output.Right("LAG"), output.Right("SIZE"), output.Left("STATE"),
	}
}

func (r replica) Cells() []output.Cell {
	return []output.Cell{
		output.Plain.Cell(r.Node), output.Optional(r.Flush, output.ID), output.Optional(r.Lag, output.Count),
		output.Optional(r.Bytes, output.Bytes), r.state(),
	}
}

func (r replica) state() output.Cell {
	switch {
	case !r.Reached:
		return output.Red.Cell("no answer")
	case r.Damage != "":
		return output.Red.Cell("damaged: " + r.Damage)
	case r.State != "member":
		return output.Yellow.Cell(r.State)
	case r.Missing > 0:
		return output.Yellow.Cell("fetching " + output.Count(r.Missing) + " entries")
	}
	return output.Green.Cell("ok")
}
