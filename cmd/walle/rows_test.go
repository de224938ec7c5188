package main

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/longtest"
)

// copier copies streams with the commands, which run in this process.
type copier struct {
	*testing.T
	address string
	conn    *pgx.Conn
	console visitor
	streams int
}

// run returns the output of a command, and its messages with its error.
func (c *copier) run(input string, args ...string) (output, said string) {
	var out, messages transcript
	root := rootCommand()
	root.SetArgs(append(args, "--dsn", c.address))
	root.SetIn(strings.NewReader(input))
	root.SetOut(&out)
	root.SetErr(&messages)
	if err := root.ExecuteContext(c.Context()); err != nil {
		fmt.Fprint(&messages, "error: ", err)
	}
	return out.String(), messages.String()
}

func (c *copier) create(columns string) string {
	c.streams++
	name := fmt.Sprint("s", c.streams)
	execute(c.T, c.conn, "CREATE STREAM "+name+" ("+columns+")")
	return name
}

// values returns the declared values of a stream as SQL writes them, row by row.
func (c *copier) values(stream string) (values []string) {
	result := c.conn.PgConn().ExecParams(c.Context(), "SELECT * FROM "+stream+" ORDER BY entry_id", nil, nil, nil, nil).Read()
	if result.Err != nil {
		c.Fatal(result.Err)
	}
	for _, row := range result.Rows {
		for _, value := range row[3:] {
			values = append(values, fmt.Sprintf("%q, null: %t", value, value == nil))
		}
	}
	return values
}

// wantCopy reads a text with a command into a new stream, which must get the values of another.
func (c *copier) wantCopy(from, columns, text string, command ...string) {
	c.Helper()
	to := c.create(columns)
	args := append(command, to)
	if command[0] == "load" {
		args = append(args, inputFile(c.T, "rows", text))
	}
	_, said := c.run(text, args...)
	want, got := c.values(from), c.values(to)
	if len(got) != len(want) {
		c.Errorf("%q of %.100q: %d of %d values; %s", command, text, len(got), len(want), said)
		return
	}
	for i := range want {
		if got[i] != want[i] {
			c.Errorf("%q of %.100q: %s has become %s", command, text, want[i], got[i])
		}
	}
}

// awkwardValues returns the texts of some values for each type.
func awkwardValues() [][]string {
	pieces := []string{`\`, `\x`, `\\`, `\101`, `"`, ",", "\n", "\r", "\t", " ", "{", "}", "NULL", "null", `\N`, "41",
		"\ufeff", "\ufffd", "\u009b", "\u2028", "😀", "<", "'", "\x1b"}
	random := rand.New(rand.NewPCG(1, 2))
	text := func(pieces []string) (s string) {
		for range 1 + random.IntN(4) {
			s += pieces[random.IntN(len(pieces))]
		}
		return s
	}
	texts, bytes := []string{"text", ""}, []string{"bytea", ""}
	for range 60 {
		texts = append(texts, text(pieces))
		bytes = append(bytes, `\x`+hex.EncodeToString([]byte(text(append(pieces, "\x00", "\xff")))))
	}
	return [][]string{texts, bytes,
		{"jsonb", "null", `"null"`, `""`, `{"v": [1.10, null, "\n"]}`, "1e30"},
		{"json", "null", `{"b": 1,  "b":"<"}`, " [1,\n2] ", `"\u0000\ud83d"`, "\"\u009b\""},
		{"boolean", "t", "f"}, {"smallint", "-32768"}, {"integer", "1234"}, {"bigint", "9007199254740993"},
		{"real", "1.234", "NaN", "1e30"}, {"double precision", "-0", "-Infinity", "5e-324", "0.1"},
		{"numeric", "1.250", "NaN", "1e40", "-0.10000000000000000001"}, {"numeric(6,2)", "1.5"},
		{"varchar(5)", " a ", ""}, {"char(3)", "a", ""}, {"name", "A b"}, {`"char"`, "a", ""}, {"oid", "4294967295"},
		{"date", "2024-02-01", "0044-03-15 BC", "12345-01-02", "infinity"}, {"time", "24:00", "01:02:03.000004"},
		{"timestamp", "2024-02-01 03:04:05.000006", "0044-03-15 BC", "infinity"},
		{"timestamptz", "2024-02-01 03:04:05.6+01", "0044-03-15 BC", "0001-01-01", "12345-01-02", "infinity"},
		{"interval", "1 year -2 days 03:04:05.6", "100 days 200:00"}, {"uuid", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},
		{"jsonpath", `$.a[*] ? (@ > 1)`},
		{"text[]", "{}", `{"",NULL,"NULL","a\\\"b"," "}`, "{{a},{b}}", "[0:1]={a,b}"}, {"integer[]", "{1,NULL}", "[2:2]={3}"},
		{"bytea[]", `{"\\x5c00",""}`}, {"boolean[]", "{t,f}"}, {"numeric[]", "{NaN,1.10}"},
		{"jsonb[]", `{"null",NULL}`, `{"[1]","\"a\""}`, "{{1},{2}}"}, {"json[]", `{" 1","{\"a\": 1}"}`},
		{"timestamptz[]", `{"2024-02-01 03:04:05+01",infinity}`}, {"interval[]", `{"1 day",00:01}`},
	}
}

// fill creates a stream with a column for each type, and appends all values and a row of nulls.
func (c *copier) fill(types ...[]string) (stream, columns string) {
	var declared, parameters []string
	rows := 0
	for i, t := range types {
		declared, parameters = append(declared, fmt.Sprintf("c%d %s", i, t[0])), append(parameters, fmt.Sprint("$", i+1))
		rows = max(rows, len(t))
	}
	columns = strings.Join(declared, ", ")
	stream = c.create(columns)
	execute(c.T, c.conn, "CLAIM STREAM "+stream+" WITH (lease = '1h')", "BEGIN")
	for row := 1; row <= rows; row++ {
		values := make([][]byte, len(types))
		for i, t := range types {
			if row < len(t) {
				values[i] = []byte(t[row])
			}
		}
		insert := "INSERT INTO " + stream + " VALUES (" + strings.Join(parameters, ", ") + ")"
		if err := c.conn.PgConn().ExecParams(c.Context(), insert, values, nil, nil, nil).Read().Err; err != nil {
			c.Fatal(err)
		}
	}
	execute(c.T, c.conn, "COMMIT")
	return stream, columns
}

// Whatever walle tail or the console writes, walle append and walle load must read as the same values.
func TestRowsSurviveEveryCopy_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	c := &copier{T: t, address: n.sql, conn: n.dial(t), console: visit(launch(t, "console", "--dsn", n.sql))}
	export := func(stream, format string) string {
		return c.console.want("entry_id", "GET /export", "stream", stream, "format", format, "order", "oldest")
	}
	all := awkwardValues()
	for _, types := range [][][]string{all, all[0:1], all[1:2], all[2:3]} {
		stream, columns := c.fill(types...)
		entries, _ := c.run("", "tail", "--all", "--json", stream)
		if exported := export(stream, "jsonl"); exported != entries {
			t.Errorf("the export has\n%s\nand tail has\n%s", exported, entries)
		}
		c.wantCopy(stream, columns, entries, "append", "--format", "jsonl")
		c.wantCopy(stream, columns, entries, "load", "--ignore-unknown")
		plain, said := c.run("", "tail", "--all", stream)
		if len(types) > 1 {
			c.wantCopy(stream, columns, plain, "append")
			c.wantCopy(stream, columns, plain, "load")
		} else if !strings.Contains(said, "error: the value of entry") {
			t.Errorf("tail of (%s) says %q", columns, said)
		}
	}

	stream, columns := c.fill(all...)
	c.wantCopy(stream, columns, export(stream, "csv"), "load", "--ignore-unknown")

	for _, typ := range []string{"text", "bytea"} {
		const lines = "a\\\\b\n\n \n\\x41\nc\rd\n\ufeffe\n"
		stream := c.create("v " + typ)
		c.run(lines, "append", stream)
		if plain, said := c.run("", "tail", stream); plain != lines || said != "" {
			t.Errorf("lines of %s: %q, and %q", typ, plain, said)
		}
		c.wantCopy(stream, "v "+typ, lines, "load", "--format", "lines")
		c.wantCopy(stream, "v "+typ, "\ufeff"+lines, "append")
		c.run("", "append", stream, "x\ny")
		if plain, said := c.run("", "tail", "--raw", stream); plain != lines+"x\ny\n" || said != "" {
			t.Errorf("raw values of %s: %q, and %q", typ, plain, said)
		}

		marked := c.create("v " + typ)
		c.run("", "append", marked, "\ufeffa")
		plain, _ := c.run("", "tail", marked)
		c.wantCopy(marked, "v "+typ, plain, "append")
		if _, said := c.run("\xff\xfea\x00\n\x00", "append", marked); !strings.Contains(said, "line 1: the input seems to be UTF-16") {
			t.Errorf("UTF-16 for %s: %q", typ, said)
		}
		halved := c.create("v " + typ)
		_, said := c.run("1\n{\"n\":", "append", halved)
		if stored, _ := c.run("", "tail", halved); !strings.Contains(said, "line 2: the input ends in the middle") || stored != "1\n" {
			t.Errorf("half a line for %s: %q, and %q is stored", typ, said, stored)
		}
	}
	testAppendDoubts(c)
}

// walle append must not store silently what was probably meant otherwise.
func testAppendDoubts(c *copier) {
	const entry = `{"entry_id":1,"term":1,"appended_at":"2026-03-01T13:30:00Z","v":"a"}`
	for _, test := range []struct{ columns, argument, flag, stored, says string }{
		{"v text", "v=a", "", "a\n", ""},
		{"v text", "v=a", "--format=lines", "v=a\n", ""},
		{"data bytea", "data=a", "", "", "--format lines if it is part of the entry"},
		{"v text", `{"v":"a"}`, "", "", "may be a row or a value"},
		{"v text", entry, "", "", "error: entry 1: this is an entry"},
		{"v text", entry, "--format=lines", entry + "\n", ""},
		{"w text", entry, "", "", "but with other columns"},
		{"k int, v text", `{"v":"\ud83d"}`, "", "", "half a character"},
		{"k int, v bytea", `v=\101`, "", `{"k":null,"v":"\\x41"}` + "\n", ""},
	} {
		stream := c.create(test.columns)
		_, said := c.run("", append([]string{"append", stream, test.argument}, strings.Fields(test.flag)...)...)
		stored, _ := c.run("", "tail", stream)
		if stored != test.stored || !strings.Contains(said, test.says) || test.says == "" && slowClaim.ReplaceAllString(said, "") != "" {
			c.Errorf("%s %s into (%s): %q, and %q", test.argument, test.flag, test.columns, stored, said)
		}
	}
}

// slowClaim matches the notice that any command may print while the machine's disk is slow.
var slowClaim = regexp.MustCompile(`walle: claim of stream .* waits for its replicas\n.*\n`)
