package roundtrip

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/walle-log/walle/client"
)

var programWaysIn = []*wayIn{
	{name: "walle load of CSV", run: loadCSV, fits: kind.hasColumns, carries: notReg, limits: limits{rarity: 6}},
	{name: "walle load of JSON", run: loadJSON, fits: kind.hasColumns, carries: notReg, takes: fitsJSON, limits: limits{rarity: 6}},
	{name: "walle load of an array", run: loadArray, fits: kind.hasColumns, carries: notReg, takes: fitsArray, limits: limits{rarity: 12}},
	{name: "walle load of lines", run: loadLines, fits: func(k kind) bool { return k.bytes }, takes: fitsLog, limits: limits{rarity: 6}},
	{name: "walle append", run: appendJSON, takes: fitsJSON, limits: limits{most: transactionCost, rarity: 10}},
	{name: "walle outbox", run: relay, fits: kind.isClaimed, carries: notReg, first: true, limits: limits{postgres: true, rarity: 4}},
	{name: "Publish in Go", run: publish, fits: func(k kind) bool { return k.shared }, limits: limits{most: 5000}},
	{name: "AppendRow in Go", run: appendRows, fits: kind.isClaimed, gives: allColumns, limits: rowByRow},
	{name: "the Python package", run: copyInPython, takes: fitsPackage, limits: limits{packages: true, most: 3000, rarity: 40}},
	{name: "the TypeScript package", run: copyInTypeScript, takes: fitsPackage, limits: limits{packages: true, most: 3000, rarity: 40}},
}

// notReg is false for the types whose values mean nothing outside their database.
func notReg(t *columnType) bool { return !strings.HasPrefix(t.base, "reg") }

func load(t *trip, file string, data []byte, flags ...string) {
	path := filepath.Join(t.newDir(), file)
	t.check(os.WriteFile(path, data, 0o600))
	t.run(t.walle("load", append(flags, t.name, path)...), nil)
}

func loadCSV(t *trip, b batch) {
	load(t, "rows.csv", b.withHeader().csv(), "--keep-empty", "--quotes", "--null", "", "--delimiter", ",")
}

func loadJSON(t *trip, b batch) { load(t, "rows.jsonl", []byte(strings.Join(b.objects(), "\n")+"\n")) }

func loadArray(t *trip, b batch) {
	load(t, "rows.json", []byte("["+strings.Join(b.objects(), ",\n")+"]\n"))
}

// fitsArray reports whether a value can be loaded from a JSON array. A json value with spaces cannot, because "walle
// load" would mistake the spaces for the file's indentation.
func fitsArray(t *columnType, v value) bool {
	return fitsJSON(t, v) && !(t.is("json") && bytes.Contains(v, []byte(" ")))
}

// fitsLog reports whether a value can be a line of a log file. A line with a zero byte cannot, because the command
// would refuse the file as binary.
func fitsLog(t *columnType, v value) bool { return fitsLine(t, v) && !slices.Contains(lineOf(t, v), 0) }

func loadLines(t *trip, b batch) { load(t, "rows.log", b.lines(), "--format", "lines") }

func appendJSON(t *trip, b batch) {
	t.run(t.walle("append", "--format", "jsonl", t.name), []byte(strings.Join(b.objects(), "\n")+"\n"))
}

func relay(t *trip, b batch) {
	pg, outbox := t.connect(t.site.postgres.DSN()), t.name+"_outbox"
	pg.exec("CREATE TABLE %s (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, %s)", outbox, joined(b.columns, ", ", (*column).nameAndType))
	pg.fill(outbox, b)
	t.run(t.walle("outbox", "--from", pg.dsn, "--move-existing", "--drain", outbox, t.name), nil)
	pg.exec("DROP TABLE %s, %[1]s_walle", outbox)
}

// event returns a row for the Go client, which passes a string on as the text of any type.
func (t *trip) event(b batch, row []value) client.Event {
	if t.bytes {
		return client.Event{Data: b.binaryRow(row)[0]}
	}
	return client.Event{Values: mapped(t.columns, func(c *column) any {
		switch i := slices.Index(b.columns, c); {
		case i < 0:
			return client.Default
		case row[i] == nil:
			return nil
		default:
			return string(row[i])
		}
	})}
}

func publish(t *trip, b batch) {
	c := must(client.New(t.writer.dsn))
	defer c.Close()
	_, err := c.Publish(t.ctx, t.name, mapped(b.rows, func(row []value) client.Event { return t.event(b, row) })...)
	t.check(err)
}

func appendRows(t *trip, b batch) {
	c := must(client.New(t.writer.dsn))
	defer c.Close()
	claim, err := c.Campaign(t.ctx, t.name, client.Options{})
	t.check(err)
	defer claim.Resign(t.ctx) // if Resign fails, so does the next claim
	for _, row := range b.rows {
		if e := t.event(b, row); t.bytes {
			_, err = claim.Append(t.ctx, e.Data)
		} else {
			_, err = claim.AppendRow(t.ctx, e.Values...)
		}
		t.check(err)
	}
}

// copyInPackage runs a program that uses a client package. The program follows a table that holds the rows, and
// appends what it reads. So the values leave and enter WALLE in the types of the package's language. The programs are
// in client/scenarios/testdata.
func copyInPackage(t *trip, b batch, interpreter, program string) {
	verb := "lead"
	if t.shared {
		verb = "publish"
	}
	cmd := t.command(interpreter, program, t.writer.dsn, t.source(b), verb, t.name)
	cmd.Dir, cmd.Env = t.site.Packages, append(cmd.Env, "PYTHONPATH=python")
	t.run(cmd, nil)
}

func copyInPython(t *trip, b batch)     { copyInPackage(t, b, "./python3", "copy_rows.py") }
func copyInTypeScript(t *trip, b batch) { copyInPackage(t, b, "node", "dist/copy_rows.js") }

// fitsPackage reports whether a client package can represent a value. The packages use lists for arrays, and parse
// JSON. So they lose the bounds of an array and the spelling of a JSON document. They also cannot tell JSON's null
// from SQL's, or a JSON list from a dimension of an array.
func fitsPackage(t *columnType, v value) bool {
	switch {
	case v == nil:
		return true
	case t.elem != nil:
		a := parseArray(v)
		return v[0] != '[' && (len(a.dims) < 2 || !t.elem.is("json", "jsonb")) &&
			!slices.ContainsFunc(a.elements, func(e value) bool { return !fitsPackage(t.elem, e) })
	case t.is("json"):
		return len(bytes.Trim(v, "0123456789")) == 0
	case t.is("jsonb"):
		return string(v) != "null" && string(v) != "1.50"
	}
	return true
}
