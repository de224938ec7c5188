package stream

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
)

func listCommand(cluster *client.Flags) *cobra.Command {
	return &cobra.Command{
		Use:               "list [PATTERN]",
		Aliases:           []string{"ls"},
		Short:             "List the streams",
		Long:              "List the streams that your role may see. In a pattern, * matches any text and ? one character.",
		Example:           "  walle stream list 'orders*'\n  walle stream list --json | jq -r .name",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: Complete,
		RunE:              action(list).on(cluster),
	}
}

const listQuery = `
	SELECT s.*, s.tail_entry_id - s.first_entry_id + 1 AS entries, r.bytes, w.writer, w.term, w.node AS writer_node
	FROM walle.streams AS s
	LEFT JOIN walle.writers AS w ON w.stream = s.name
	LEFT JOIN (SELECT stream, max(bytes) AS bytes FROM walle.replicas GROUP BY 1) AS r ON r.stream = s.name
	WHERE s.name LIKE $1 ORDER BY s.name`

var globToLike = strings.NewReplacer("*", "%", "?", "_", "%", `\%`, "_", `\_`, `\`, `\\`)

func list(cmd *cobra.Command, conn *pgx.Conn, pattern string) error {
	objects, err := client.Objects(cmd.Context(), conn, listQuery, globToLike.Replace(cmp.Or(pattern, "*")))
	if err != nil {
		return err
	}
	ifEmpty := "There are no streams. Create one with: walle stream create NAME"
	if pattern != "" {
		ifEmpty = "No stream matches " + pattern
	}
	usesArchive := func(row json.RawMessage) bool {
		var t tiers
		return json.Unmarshal(row, &t) == nil && t.usesArchive()
	}
	p := output.New(cmd)
	if p.JSON || !slices.ContainsFunc(objects, usesArchive) {
		return output.List[summary](p, objects, ifEmpty)
	}
	if err := output.List[archivedSummary](p, objects, ifEmpty); err != nil {
		return err
	}
	return output.Section(p, []output.Property{archiveLocation(cmd, conn)})
}

// summary is a row of walle.streams, with the stream's size and writer. A value that no replica has reported is nil.
type summary struct {
	tiers
	Name           string
	CreatedAt      time.Time `json:"created_at"`
	First          *int64    `json:"first_entry_id"`
	Tail           *int64    `json:"tail_entry_id"`
	Entries, Bytes *int64
	Copies         int64
	Factor         int64  `json:"replication_factor"`
	LeaseMS        int64  `json:"lease_ms"`
	RetentionMS    *int64 `json:"retention_ms"`
	RetentionBytes *int64 `json:"retention_bytes"`
	Regions        []string
	Key            string
	Writers        string // "any" if the stream is shared
	Writer         string
	Term           int64
	WriterNode     string `json:"writer_node"`
}

func (summary) Columns() []output.Column {
	return []output.Column{
		output.Left("STREAM"), output.Right("ENTRIES"), output.Right("LAST ID"), output.Right("SIZE"),
		output.Right("COPIES"), output.Left("RETENTION"), output.Left("WRITER"),
	}
}

func (s summary) Cells() []output.Cell {
	return []output.Cell{
		output.Cyan.Cell(s.Name), output.Optional(s.Entries, output.Count), output.Optional(s.Tail, output.ID),
		s.size(), s.copies(), s.retention(), s.writer(),
	}
}

// size returns the size of one replica.
func (s summary) size() output.Cell {
	cell := output.Optional(s.Bytes, output.Bytes)
	if s.isEvicted() && s.Bytes != nil {
		cell.Text += " local"
	}
	return cell
}

func (s summary) copies() output.Cell {
	text := fmt.Sprintf("%d/%d", s.Copies, s.Factor)
	if s.isEvicted() {
		text += " local"
	}
	switch {
	case s.Copies >= s.Factor:
		return output.Green.Cell(text)
	case s.Copies > s.Factor/2:
		return output.Yellow.Cell(text)
	}
	return output.Red.Cell(text)
}

func (s summary) retention() output.Cell { return limitsCell(s.RetentionMS, s.RetentionBytes) }

func limitsCell(ms, bytes *int64) output.Cell {
	var limits []string
	if ms != nil {
		limits = append(limits, output.Milliseconds(*ms))
	}
	if bytes != nil {
		limits = append(limits, output.Bytes(*bytes))
	}
	return output.Text(strings.Join(limits, ", "))
}

func (s summary) writer() output.Cell {
	switch {
	case s.Writers == "any":
		return output.Plain.Cell("any (shared)")
	case s.Term == 0:
		return output.Unknown
	}
	return output.Plain.Cell(fmt.Sprintf("%s on %s, term %d", cmp.Or(s.Writer, "(unnamed)"), s.WriterNode, s.Term))
}
