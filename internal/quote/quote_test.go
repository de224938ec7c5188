package quote

import "testing"

func TestQuoting(t *testing.T) {
	for _, c := range []struct {
		quote      func(string) string
		text, want string
	}{
		{Name, "n1", `n1`},
		{Name, "db-2", `"db-2"`},
		{Name, "order", `"order"`},
		{Name, "1st", `"1st"`},
		{Name, `a"b\`, `"a""b\"`},
		{Name, "a\x1b\"\\\n", `U&"a\001B""\\\000A"`},
		{Word, "db-2.example", `db-2.example`},
		{Word, "", `''`},
		{Word, "a;b's", `'a;b'\''s'`},
		{Line, "é\x1b[2J\r\n\t\u009b\u202e\x7f", `é\x1B[2J\r\n\x09\u009B\u202E\x7F`},
		{Lines, "a\n\tb\r\x07", "a\n\tb" + `\r\x07`},
	} {
		if got := c.quote(c.text); got != c.want {
			t.Errorf("%q became %s, want %s", c.text, got, c.want)
		}
	}
}
