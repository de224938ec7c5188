package load

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/load/table"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query/datum"
)

// constant matches a column default that is a literal, as opposed to an expression that a node evaluates for each row.
var constant = regexp.MustCompile(`^(true$|false$|[-+.0-9'])`)

func isGenerated(c table.Column) bool { return c.Generated }

// withoutOmitted removes the generated columns that are not among the given ones.
func withoutOmitted(columns, given []table.Column) []table.Column {
	return slices.DeleteFunc(slices.Clone(columns), func(c table.Column) bool {
		return c.Generated && !slices.ContainsFunc(given, func(g table.Column) bool { return g.Number == c.Number })
	})
}

// readColumns returns the declared columns of a stream; none if it does not exist.
func readColumns(ctx context.Context, conn *pgx.Conn, stream string) ([]table.Column, error) {
	rows, _ := conn.Query(ctx, `SELECT attnum, attname, atttypid, atttypmod, attnotnull, attidentity <> '',
			(SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum)
		FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped ORDER BY attnum`,
		pgx.Identifier{"public", stream}.Sanitize())
	var columns []table.Column
	var defaults []string
	var c table.Column
	var expression *string
	isTable := true
	_, err := pgx.ForEachRow(rows, []any{&c.Number, &c.Name, &c.Type, &c.Typmod, &c.NotNull, &c.Counter, &expression}, func() error {
		if c.Name == "entry_id" || c.Name == "term" || c.Name == "appended_at" {
			isTable = false
			return nil
		}
		c.Counter = c.Counter || (expression != nil && strings.HasPrefix(*expression, "nextval("))
		c.Generated = c.Counter || (expression != nil && !constant.MatchString(*expression))
		columns, defaults = append(columns, c), append(defaults, "NULL")
		if expression != nil && !c.Generated {
			defaults[len(defaults)-1] = fmt.Sprintf("(%s)::%s", *expression, datum.FormatType(c.Type, c.Typmod))
		}
		return nil
	})
	if err != nil || columns == nil || holdsBytes(columns) {
		return columns, err
	}
	rows, _ = conn.Query(ctx, "SELECT * FROM walle.streams WHERE name = $1", stream)
	listed, err := pgx.CollectRows(rows, pgx.RowToMap)
	if err != nil {
		return nil, err
	}
	result := conn.PgConn().ExecParams(ctx, "SELECT "+strings.Join(defaults, ", "), nil, nil, nil, inBinary).Read()
	if result.Err != nil {
		return nil, result.Err
	}
	for i, value := range result.Rows[0] {
		columns[i].Default, columns[i].Key = value, len(listed) == 1 && listed[0]["key"] == columns[i].Name
		columns[i].Unique = columns[i].Key && listed[0]["key_constraint"] != nil
	}
	if !isTable && len(listed) == 1 && listed[0]["writers"] == "any" && listed[0]["key"] != nil { // the stream assigns versions
		columns = slices.DeleteFunc(columns, func(c table.Column) bool { return c.Name == "version" })
	}
	return columns, nil
}

// newNumber returns the attnum that a new stream gives to the declared column at index.
func newNumber(index int, versioned bool) int16 {
	if versioned {
		index++
	}
	return int16(4 + index)
}

// readStreamID returns the id of the stream that has a name, or 0.
func readStreamID(ctx context.Context, conn *pgx.Conn, stream string) (id int64, err error) {
	err = conn.QueryRow(ctx, "SELECT coalesce(max(stream_id), 0) FROM walle.streams WHERE name = $1", stream).Scan(&id)
	return id, err
}

// holdsBytes reports whether these are the columns of a stream that was created without any.
func holdsBytes(columns []table.Column) bool {
	return len(columns) == 1 && columns[0].Name == "data" && columns[0].Type == datum.ByteaOID
}

// createStatement returns the CREATE STREAM for some columns, with their remarks as comments.
func createStatement(stream string, columns []table.Choice, shared bool) string {
	var b strings.Builder
	fmt.Fprintf(&b, "CREATE STREAM %s (\n", quote.Name(stream))
	var options []string
	for i, c := range columns {
		fmt.Fprintf(&b, "    %s %s", quote.Name(c.Name), datum.TypeName(c.Type))
		if i < len(columns)-1 {
			b.WriteString(",")
		}
		if c.Remark != "" {
			b.WriteString("  -- " + quote.Line(c.Remark))
		}
		b.WriteString("\n")
		if c.Key {
			options = append(options, "key = "+datum.QuoteLiteral(c.Name))
		}
	}
	if shared {
		options = append(options, "writers = 'any'")
	}
	b.WriteString(")")
	if options != nil {
		fmt.Fprintf(&b, " WITH (%s)", strings.Join(options, ", "))
	}
	return b.String()
}
