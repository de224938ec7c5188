package sql

import (
	"strings"
	"testing"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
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

// Each statement of a query, and each token that PostgreSQL's parser reads, is admitted before it takes memory.
func TestAdmit(t *testing.T) {
	const limit = 1 << 20
	tooMuch := pgerror.Newf(pgerrcode.OutOfMemory, "too much")
	for query, refused := range map[string]bool{
		strings.Repeat("SELECT 1;", 1000):                          true,
		"SELECT ROW(" + strings.Repeat("a, ", 2000) + "a)":         true,
		"INSERT INTO t VALUES (1)" + strings.Repeat(", (1)", 2000): false, // plain rows do not reach that parser
	} {
		total := int64(0)
		_, err := NewCache(CacheLimits{}).ParseAdmitted(query, func(bytes int64) error {
			total += bytes
			if total > limit {
				return tooMuch
			}
			return nil
		})
		if pgerror.HasCode(err, tooMuch.Code) != refused {
			t.Errorf("%.40s: %v after %d bytes", query, err, total)
		}
	}
}
