package sql

import (
	"fmt"
	"testing"
)

// TestGeneric: only the literals that a parameter can stand for are replaced.
func TestGeneric(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT 1 FROM s WHERE k=-5 AND v<'it''s' ORDER BY 1 LIMIT 2;":  "SELECT 1 FROM s WHERE k= $1 AND v< $2 ORDER BY 1 LIMIT 2; [{-5 false} {it's true}]",
		"SELECT FROM s WHERE d BETWEEN'a'::date AND'b'":                 "SELECT FROM s WHERE d BETWEEN $1::date AND $2 [{a true} {b true}]",
		"SELECT FROM s WHERE k=1+1 AND d=date'a' AND j->>'a'='b'":       "SELECT FROM s WHERE k=1+1 AND d=date'a' AND j->>'a'='b' []",
		"SELECT FROM s WHERE k=1 OR k=2":                                "SELECT FROM s WHERE k=1 OR k=2 []",
		"INSERT INTO s VALUES (1.5,f(1,2),E'a'),('b'::char(2),3::int2)": "INSERT INTO s VALUES ( $1,f(1,2),E'a'),( $2::char(2),3::int2) [{1.5 false} {b true}]",
		"INSERT INTO s VALUES (1,ARRAY[2,3,4])":                         "INSERT INTO s VALUES ( $1,ARRAY[2,3,4]) [{1 false}]",
		"INSERT INTO s VALUES (-":                                       "INSERT INTO s VALUES (- []",

		"SELECT $1": "", "SELECT 1; SELECT 2": "", "SELECT 1; 'a": "", "SELECT '\xff'": "", "BEGIN": "", ";": "",
	} {
		got := ""
		if g, ok := MaybeGeneric(query); ok {
			got = fmt.Sprint(g.Text, " ", g.Literals)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
}
