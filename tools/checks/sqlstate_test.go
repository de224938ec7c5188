package checks

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Classes of SQLSTATE in use; a string of five of these characters that begins with one is a code.
var sqlstate = regexp.MustCompile(`^(0[389AL]|2[0-8BDF]|3[0-9BDF]|4[024]|5[3-8]|F0|HV|P0|XX)[0-9A-Z]{3}$|^WA[0-9]{3}$`)

// unreachable are the codes that no test with a client can bring about, and why.
var unreachable = map[string]string{
	"53300": "needs a thousand connections",
	"XX000": "is a bug",
	"XX001": "needs damaged files",
}

// codes lists the SQLSTATEs that the files of some packages name, each with those files.
func codes(t *testing.T, chosen func(goFile) bool) map[string][]string {
	t.Helper()
	names := named(t)
	found := map[string][]string{}
	for _, f := range goFiles(t) {
		if f.test() || !chosen(f) {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			code := literalCode(n)
			if selected, ok := n.(*ast.SelectorExpr); ok {
				if of, ok := selected.X.(*ast.Ident); ok {
					code = names[of.Name+"."+selected.Sel.Name]
				}
			}
			if code != "" && !slices.Contains(found[code], f.name) {
				found[code] = append(found[code], f.name)
			}
			return true
		})
	}
	return found
}

// literalCode is the SQLSTATE that a string literal holds, "" if it is something else.
func literalCode(n ast.Node) string {
	lit, ok := n.(*ast.BasicLit)
	if !ok || lit.Kind != token.STRING {
		return ""
	}
	if text, err := strconv.Unquote(lit.Value); err == nil && sqlstate.MatchString(text) {
		return text
	}
	return ""
}

// named are the SQLSTATEs by their names in Go, such as pgerrcode.SyntaxError.
func named(t *testing.T) map[string]string {
	t.Helper()
	findGoRoot(t)
	names := map[string]string{}
	for _, path := range []string{"github.com/jackc/pgerrcode", module + "/query/pgerror"} {
		p, err := build.Import(path, root, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range p.GoFiles {
			parsed, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, file), nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			for name, o := range parsed.Scope.Objects {
				if c, ok := o.Decl.(*ast.ValueSpec); ok && len(c.Values) == 1 && literalCode(c.Values[0]) != "" {
					names[p.Name+"."+name] = literalCode(c.Values[0])
				}
			}
		}
	}
	return names
}

// TestSQLStatesNamed fails where a SQLSTATE is written out, and not by its name.
func TestSQLStatesNamed(t *testing.T) {
	for _, f := range goFiles(t) {
		if f.test() || !speaksSQL(f.dir()) || f.dir() == "query/pgerror" {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if code := literalCode(n); code != "" {
				t.Errorf("%s writes SQLSTATE %s out: use its name in pgerrcode or pgerror", f.name, code)
			}
			return true
		})
	}
}

// parts are the packages below pgfront that make errors of WALLE's own, as opposed to those of SQL.
var parts = []string{"outbox", "settings", "system", "admin", "failure", "lifecycle", "encode", "verify", "session"}

// inPgfront are the files of the packages that talk to clients. One of them has the one table.
func inPgfront(f goFile) bool {
	return f.dir() == "pgfront" || under(f.dir(), "pgfront/statement") ||
		slices.Contains(parts, strings.TrimPrefix(f.dir(), "pgfront/"))
}

// outcomes are the codes by which clients tell what became of an append. Only the table of kinds may
// give them, or the three outcomes would soon be confused.
var outcomes = []string{"WA001", "08007", "57P03", "23505", "53100", "53200", "XX001"}

// TestSQLStatesInOnePlace fails where such an error is given its code away from the one table of
// pgfront, or any error below pgfront, where errors have kinds.
func TestSQLStatesInOnePlace(t *testing.T) {
	for code, files := range codes(t, inPgfront) {
		if slices.Contains(outcomes, code) && len(files) > 1 {
			t.Errorf("SQLSTATE %s in each of %v", code, files)
		}
	}
	below := func(f goFile) bool { // pghost is part of the clients
		return layer(f.dir()) >= 0 && layer(f.dir()) < layer("pgfront") && !speaksSQL(f.dir()) && f.dir() != "internal/pghost"
	}
	for code, files := range codes(t, below) {
		t.Errorf("SQLSTATE %s in %v: give the error a kind", code, files)
	}
}

// documented lists the codes of the table in docs/sql/errors.md.
func documented(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "docs", "sql", "errors.md"))
	if err != nil {
		t.Fatal(err)
	}
	var list []string
	for _, m := range regexp.MustCompile("(?m)^\\| `([0-9A-Z]{5})` \\|").FindAllStringSubmatch(string(text), -1) {
		list = append(list, m[1])
	}
	return list
}

// TestSQLStatesDocumented fails where a client can receive one of WALLE's own codes that docs/sql/errors.md does not explain,
// or where it explains one that is never sent.
func TestSQLStatesDocumented(t *testing.T) {
	table, listed := codes(t, inPgfront), documented(t)
	for _, code := range slices.Sorted(maps.Keys(table)) {
		if strings.HasPrefix(code, "WA") && !slices.Contains(listed, code) {
			t.Errorf("SQLSTATE %s of %v is not in the table of docs/sql/errors.md", code, table[code])
		}
	}
	sent := codes(t, func(f goFile) bool { return speaksSQL(f.dir()) })
	for _, code := range listed {
		if sent[code] == nil {
			t.Errorf("docs/sql/errors.md explains %s, which is never sent", code)
		}
	}
}

// wantCode is how the tests with clients demand a code.
var wantCode = regexp.MustCompile(`wantCode\(.*\)`)

// TestSQLStatesShown fails where no test shows how a code of the front, or a documented one, comes about.
func TestSQLStatesShown(t *testing.T) {
	var shows strings.Builder
	textFiles(t, func(name, text string) {
		switch {
		case strings.HasSuffix(name, ".slt"):
			shows.WriteString(text)
		case strings.HasPrefix(name, "sqltests/"):
			for _, m := range wantCode.FindAllString(text, -1) {
				shows.WriteString(m)
			}
		}
	})
	wanted := slices.AppendSeq(documented(t), maps.Keys(codes(t, inPgfront)))
	slices.Sort(wanted)
	for _, code := range slices.Compact(wanted) {
		why, excused := unreachable[code]
		switch shown := strings.Contains(shows.String(), code); {
		case !shown && !excused:
			t.Errorf("no test of sqltests shows SQLSTATE %s", code)
		case shown && excused:
			t.Errorf("SQLSTATE %s is shown although it %s", code, why)
		}
	}
}
