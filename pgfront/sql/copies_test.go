package sql

import (
	"strings"
	"testing"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/pgerror"
)

// The refused texts are within all other limits, and would take PostgreSQL's parser to gigabytes.
func TestCopiesOfTheParser(t *testing.T) {
	update := shape{open: "WITH u AS (UPDATE t SET (a, b) = (", middle: "SELECT 1", close: ")) SELECT 1"}
	for query, refused := range map[string]bool{
		"SHOW " + strings.Repeat("a.", maxNameParts-1) + "a": false,
		"SHOW " + strings.Repeat("a.", maxNameParts) + "a":   true,
		"SELECT " + strings.Repeat("a.b.c, ", 1000) + "1":    false,
		update.query(3):  false,
		update.query(40): true,
		"UPDATE t SET (" + strings.Repeat("a, ", 50_000) + "a) = (" + strings.Repeat("1, ", 50_000) + "1)": true,
	} {
		if _, err := Parse(query); pgerror.HasCode(err, pgerrcode.StatementTooComplex) != refused {
			t.Errorf("%.60s: %v", query, err)
		}
	}
}
