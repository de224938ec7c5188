package slt

import "testing"

// TestSQLiteFormat fails if the runner refuses a right answer in SQLite's format, or accepts a wrong one.
func TestSQLiteFormat(t *testing.T) {
	const query = "query IRT rowsort\nq\n----\n"
	for text, problems := range map[string]int{
		query + "1\nNULL\n(empty)\n2\n0.500\na  @@":                    0,
		query + "2\n0.500\na  @@\n1\nNULL\n(empty)":                    1,
		query + "6 values hashing to 32208d36481007e62cc3c2cc838aea69": 0,
		query + "6 values hashing to 00000000000000000000000000000000": 1,
		"statement error\nwrong":                                       0,
		"statement error\nq":                                           1,
		"onlyif mysql # its own syntax\nstatement ok\nwrong":           0,
		"skipif postgresql\nstatement ok\nwrong":                       0,
		"skipif mysql\nstatement ok\nwrong":                            1,
	} {
		script, err := Parse("x.test", text)
		if err != nil {
			t.Fatal(err)
		}
		server := &fakeServer{answers: map[string][]Result{"q": {rowsOf("2.9,0.5,a  é", "t,null,")}}}
		got := RunScript(t.Context(), Target{System: "walle", Protocol: Simple, Nodes: 1, Open: server.open}, script).Problems
		if len(got) != problems {
			t.Errorf("%s\nhas the problems %v, want %d", text, got, problems)
		}
	}
}
