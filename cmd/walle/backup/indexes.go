package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/index"
	"github.com/walle-log/walle/query/datum"
)

// nameIndexes handles restored indexes whose names got a numeric suffix, because the original stream's indexes had
// those names. Once an erased copy has replaced its original, the indexes get their names back. Otherwise an
// application's CREATE INDEX IF NOT EXISTS would add another index after each erasure.
func (r *restore) nameIndexes(ctx context.Context, j *job) error {
	if len(j.Indexes) == 0 || (j.as == j.Name && j.erasure == nil) || j.awaitsSwap() {
		return nil
	}
	rows, _ := r.cluster.Query(ctx, `SELECT indexname::text, statement FROM pg_indexes JOIN walle.definitions
		ON starts_with(statement, 'CREATE INDEX IF NOT EXISTS ' || quote_ident(indexname) || ' ON ') WHERE tablename = $1`, j.as)
	present, err := pgx.CollectRows(rows, pgx.RowToStructByPos[struct{ Name, Statement string }])
	if err != nil {
		return err
	}
	for _, x := range present {
		original, ok := j.originalOf(x.Name, x.Statement)
		if !ok {
			continue
		}
		var taken bool
		err := r.cluster.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_class WHERE relname = $1)
			AND NOT EXISTS (SELECT FROM pg_indexes WHERE indexname = $1 AND tablename = $2)`, original[0].Name, j.as).Scan(&taken)
		switch {
		case err != nil:
			return err
		case taken:
			r.bar.Line(fmt.Sprintf("stream %q: index %q is called %q, because its name is taken", j.as, original[0].Name, x.Name))
		case j.erasure != nil:
			if err := r.renameIndex(ctx, j, x.Name, original); err != nil {
				return fmt.Errorf("index %q: %w", original[0].Name, err)
			}
		}
	}
	return nil
}

// originalOf returns the index in the backup that was restored under the given name and definition.
func (j *job) originalOf(name, statement string) (state.Indexes, bool) {
	if slices.ContainsFunc(j.Indexes, func(x state.Index) bool { return x.Name == name }) {
		return nil, false
	}
	for parts := range j.Indexes.Grouped() {
		renamed := slices.Clone(parts)
		renamed[0].Name = name
		if parts.Fit(j.Schema) && j.indexStatement(renamed) == statement {
			return parts, true
		}
	}
	return nil, false
}

func (j *job) indexStatement(parts state.Indexes) string {
	return index.Statement(state.Desc{Name: j.as, Schema: j.Schema}, parts...)
}

// renameIndex creates the index under its original name before it drops the twin, so that the two share their files.
// It drops the twin first only if the stream has no room for both.
func (r *restore) renameIndex(ctx context.Context, j *job, twin string, parts state.Indexes) error {
	create, drop := j.indexStatement(parts), "DROP INDEX IF EXISTS "+pgx.Identifier{"public", twin}.Sanitize()
	order := []string{create, drop}
	if len(slices.Collect(j.Indexes.Grouped())) >= state.IndexesMax || len(j.Indexes)+len(parts) > state.PartsMax {
		order = []string{drop, create}
	}
	if comment := parts[0].Comment; comment != "" {
		order = append(order, "COMMENT ON INDEX "+pgx.Identifier{"public", parts[0].Name}.Sanitize()+" IS "+literal(comment))
	}
	for _, statement := range order {
		if _, err := r.cluster.Exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// nameKeyAndCounter is like nameIndexes, for the key and the counter of a table. The counter lacks its usual name if
// the original table's counter has that name. Both the key and the counter lack their usual names if ALTER TABLE has
// renamed an erased copy.
func (r *restore) nameKeyAndCounter(ctx context.Context, j *job) (err error) {
	s := j.Schema
	if !s.IsTable() || j.awaitsSwap() {
		return nil
	}
	if s.IsUnique() && j.erasure != nil {
		const key = `SELECT conname::text FROM pg_constraint WHERE conrelid = $1::regclass AND pg_get_constraintdef(oid) = $2`
		err = r.nameRelation(ctx, j, s.OwnKeyName(j.as), key, string(s.Unique)+" ("+datum.QuoteIdent(s.Columns[s.Key-1].Name)+")")
	}
	if i, counts := s.CounterIndex(); err == nil && counts && (j.erasure != nil || s.Counter.Name != "") {
		const sequence = `SELECT relname::text FROM pg_class WHERE oid = pg_get_serial_sequence($1, $2)::regclass::oid`
		err = r.nameRelation(ctx, j, s.SequenceName(j.as), sequence, s.Columns[i].Name)
	}
	return err
}

// nameRelation gives a name to the index or the sequence that a query finds. The query's parameters are the job's
// table and arg.
func (r *restore) nameRelation(ctx context.Context, j *job, wanted, query, arg string) error {
	rows, _ := r.cluster.Query(ctx, query, pgx.Identifier{"public", j.as}.Sanitize(), arg)
	found, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil || len(found) != 1 || found[0] == wanted {
		return err
	}
	_, err = r.cluster.Exec(ctx, "ALTER TABLE "+pgx.Identifier{"public", found[0]}.Sanitize()+" RENAME TO "+pgx.Identifier{wanted}.Sanitize())
	if hasCode(err, duplicateTable) {
		r.bar.Line(fmt.Sprintf("stream %q: %q is called %q, because its name is taken", j.as, wanted, found[0]))
		return nil
	}
	return err
}
