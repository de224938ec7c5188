package pgfront_test

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/walle-log/walle/engine/enginetest"
)

// TestRewordedForms fails if another wording of a cheap query reads the whole stream, or if a shortcut loses a
// transaction's own row, or adds an error.
func TestRewordedForms(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newScanFixture(t)
		exec(t, f.conn, "SET TimeZone = 'Asia/Tokyo'")
		for sql, want := range map[string]int{
			"SELECT max(entry_id) FILTER (WHERE k = 7) FROM <s>":                                    1,
			"SELECT max(id) FROM (SELECT n, entry_id AS id FROM <s>) x WHERE n = 70":                2,
			"SELECT max(id) FROM (SELECT n AS id, entry_id FROM <s>) x":                             3000,
			"WITH w AS (SELECT * FROM <s>) SELECT min(entry_id), max(entry_id) FROM w":              2,
			"WITH w AS (SELECT * FROM <s>) SELECT n FROM w ORDER BY entry_id DESC LIMIT 2":          2,
			"SELECT n FROM (SELECT * FROM <s>) x ORDER BY entry_id OFFSET 2500 LIMIT 2":             3,
			"SELECT n FROM <s> WHERE EXISTS (SELECT FROM (VALUES (7), (NULL)) v(x) WHERE x = k)":    60,
			"SELECT count(*) FROM <s> WHERE NOT EXISTS (SELECT FROM (VALUES (7)) v(x) WHERE x = k)": 3000,
			"SELECT * FROM (SELECT k, n FROM <s> EXCEPT SELECT 7, 1) x WHERE k = 7":                 60,
			"SELECT n FROM <s> WHERE appended_at >= current_date + 1":                               0,
			"SELECT count(*) FROM <s> WHERE appended_at >= localtimestamp - interval '1 hour'":      3000,
		} {
			f.expectSame("another wording", sql, sql)
			if got := f.entriesRead(strings.ReplaceAll(sql, "<s>", "s")); got != want {
				t.Errorf("%s reads %d entries, want %d", sql, got, want)
			}
		}

		expect := func(sql, want string) {
			t.Helper()
			if got := f.answer(sql); got != want {
				t.Errorf("%s: %s", sql, difference(got, want))
			}
		}
		expect("WITH w AS (SELECT * FROM s WHERE n < 0) SELECT n FROM w WHERE entry_id = (VALUES (1), (2))", "")

		exec(t, f.conn, "BEGIN", "INSERT INTO s (k, version) VALUES (7, 61)", "SAVEPOINT own")
		expect("SELECT min(entry_id), max(version) FROM s WHERE k = 7", "0A000")
		expect("SELECT min(version), max(version) FROM s WHERE k = 7", "[\"1\" \"61\"]\n")
		expect("SELECT max(version) FROM (SELECT * FROM s) x WHERE k = 7", "[\"61\"]\n")
	})
}

// entriesRead returns how many entries all scans of a query read.
func (f *scanFixture) entriesRead(sql string) (sum int) {
	for _, match := range regexp.MustCompile(`Entries Read: (\d+)`).FindAllStringSubmatch(f.answer("EXPLAIN ANALYZE "+sql), -1) {
		n, _ := strconv.Atoi(match[1])
		sum += n
	}
	return sum
}
