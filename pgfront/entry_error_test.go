package pgfront_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/engine/enginetest"
)

// TestErrorNamesEntry fails if the error of an expression names no entry, or another one than that of its row.
func TestErrorNamesEntry(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newScanFixture(t)
		exec(t, f.conn, "CREATE STREAM wal", "CLAIM STREAM wal",
			"INSERT INTO wal (data) SELECT rpad(CASE g WHEN 2777 THEN '[' ELSE '[1]' END, 900)::bytea FROM generate_series(1, 3000) g")
		for _, form := range []string{
			"SELECT DOC FROM wal",
			"SELECT count(*) FROM wal WHERE DOC = '2'",
			"SELECT 1 FROM wal WHERE (SELECT DOC) = '2' ORDER BY entry_id DESC",
			"SELECT count(DOC) FROM (SELECT data FROM wal LIMIT 2900) w",
			"WITH w AS (SELECT data FROM wal) SELECT count(*) FROM w GROUP BY DOC",
			"SELECT 1 FROM wal ORDER BY DOC LIMIT 1",
			"SELECT jsonb_array_elements(DOC) FROM wal",
			"SELECT count(*) FROM wal, jsonb_array_elements(DOC)",
		} {
			_, err := f.conn.Exec(t.Context(), strings.ReplaceAll(form, "DOC", "convert_from(data, 'UTF8')::jsonb"))
			if told, ok := errors.AsType[*pgconn.PgError](err); !ok || told.Where != `stream "wal", entry_id 2777` {
				t.Errorf("%s: %#v", form, err)
			}
		}
	})
}
