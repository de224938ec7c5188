package sql

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/walle-log/walle/tools/fuzztest"
)

// FuzzRows fails where plain rows of VALUES, which PostgreSQL's parser does not see, come out otherwise than from it.
func FuzzRows(tf *testing.F) {
	f := fuzztest.Varied(tf)
	seeds(f)
	for _, rows := range []string{
		"(1), (2), (-3), (- 4), (0), (-0), (007), (2147483647), (2147483648), (-2147483648), (99999999999999999999)",
		"(1.5), (-1.50), (.5), (5.), (1), (-0.0), (1e5), (2)",
		"('a', null, $1), ('it''s', NULL, $2), ('', Null, $30), ('''', null, $0), ('\\', null, $1)",
		"('a'), ('b'\n'c'), ('d')", "('a'), ('b''' \n '''c'), ('d')", "('a'), (E'\\n'), ('d')", "('a'), ($$d$$), (U&'d'), (X'00')",
		"(1), (0x1F), (1_000), (3)", "(1), (2, 3), (4)", "(1), (now()), (2), (3)", "(now()), (2), (3)",
		"(1), /* (2), */ (3), -- (4),\n (5)", "(1), (2), (3abc), (4)", "(1), (2), ($1abc), (4)", "(1), (2), ()", "(1), (2),", "(1), (2) (3)", "(1), (2", "(1), (-",
	} {
		for _, around := range []string{
			"VALUES %", "VALUES % ORDER BY 1 LIMIT 2", "INSERT INTO s (data) VALUES % ON CONFLICT DO NOTHING RETURNING entry_id",
			"SELECT * FROM t JOIN (VALUES %) v (id) ON entry_id = v.id WHERE x IN (1, 2)", "WITH w AS (VALUES %) SELECT 1 UNION VALUES (1), (2)",
			"SELECT 1 FROM t AS values %", "SELECT values, % FROM t", "EXPLAIN VALUES %",
		} {
			f.Add(strings.Replace(around, "%", rows, 1))
		}
	}
	f.Fuzz(func(t *testing.T, query string) {
		s, err := scan(query, maxTokens)
		if err != nil || checkText(query) != nil {
			return
		}
		p, _ := s.cut(s.tokens)
		if len(p.tokens) == 0 || p.weigh(p.tokens) != nil {
			return
		}
		text := query[p.base:p.after.end]
		got, ok := p.parseRows(text)
		if !ok {
			return
		}
		want, err := p.parseTree(text)
		if err != nil {
			t.Fatalf("%q has an error: %v", query, err)
		}
		if !proto.Equal(got, want) {
			t.Fatalf("%q\n%v\nwant\n%v", query, got, want)
		}
	})
}
