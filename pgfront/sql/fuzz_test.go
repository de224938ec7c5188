package sql

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/tools/fuzztest"
)

// seeds are the inputs of the scripts.
func seeds(f *fuzztest.F) {
	input := regexp.MustCompile(`(?s)(?:parse|one)\n(.*?)\n----\n`)
	files, err := filepath.Glob("testdata/parse/*")
	if err != nil || len(files) == 0 {
		f.Fatal("no scripts: ", err)
	}
	for _, file := range files {
		script, err := os.ReadFile(file)
		if err != nil {
			f.Fatal(err)
		}
		for _, m := range input.FindAllSubmatch(script, -1) {
			f.Add(string(m[1]))
		}
	}
	for _, q := range []string{"\x00", "\xff", "SELECT E'a\\'b' 'c'\n'd'", "$1_0 1..2 a:=b =>c ~!@- +-+- 1.e5 .5 0x1F $a$ $1 U&\"x\" N'x' b''"} {
		f.Add(q)
	}
}

// FuzzParse: no text may panic, be refused without an *pgerror.Error, or have an error
// or a statement that lies outside of it.
func FuzzParse(tf *testing.F) {
	f := fuzztest.Varied(tf)
	seeds(f)
	f.Fuzz(func(t *testing.T, query string) {
		statements, err := Parse(query)
		if err != nil {
			checkError(t, query, err)
			return
		}
		end := 0
		for _, s := range statements {
			if hasSecret(s) { // its text is another one
				end = s.Offset()
				continue
			}
			if s.Offset() < end || s.Text() == "" || !strings.HasPrefix(query[s.Offset():], s.Text()) {
				t.Fatalf("%q at %d, after %d", s.Text(), s.Offset(), end)
			}
			end = s.Offset() + len(s.Text())
		}
	})
}

func checkError(t *testing.T, query string, err error) {
	var e *pgerror.Error
	if !errors.As(err, &e) {
		t.Fatalf("%T: %v", err, err)
	}
	if len(e.Code) != 5 || e.Message == "" || !utf8.ValidString(e.Error()) {
		t.Fatalf("bad error %+v", e)
	}
	if e.Position < 0 || e.Position > utf8.RuneCountInString(query)+1 {
		t.Fatalf("position %d is outside of %q", e.Position, query)
	}
}

// FuzzScan compares the two scanners. If they saw different tokens, then a text
// could be harmless to ours and deadly to PostgreSQL's, or end at a semicolon
// in a string.
func FuzzScan(tf *testing.F) {
	f := fuzztest.Varied(tf)
	seeds(f)
	f.Fuzz(func(t *testing.T, query string) {
		if checkText(query) != nil {
			return
		}
		theirs, err := pg_query.Scan(query)
		if err != nil {
			return
		}
		ours, failed := scan(query, maxTokens)
		if failed != nil {
			t.Fatal(failed)
		}
		next := 0
		for _, token := range theirs.Tokens {
			if token.Token == pg_query.Token_SQL_COMMENT || token.Token == pg_query.Token_C_COMMENT {
				continue
			}
			if got := ours.tokens[next]; got.start != token.Start {
				t.Fatalf("%q: token %d starts at %d, theirs %v at %d", query, next, got.start, token.Token, token.Start)
			}
			next++
		}
		if last := ours.tokens[next]; last.kind != tokenEnd {
			t.Fatalf("%q: %q is no token for PostgreSQL", query, ours.text(last))
		}
	})
}

// FuzzPassword: whatever stands around a password, the statement's text and its errors must not have it.
func FuzzPassword(tf *testing.F) {
	f := fuzztest.Varied(tf)
	for _, s := range [][2]string{
		{"CREATE USER x", ""}, {"alter role \"a b\" with login", "VALID UNTIL 'infinity'"}, {"ALTER USER x ENCRYPTED", "nonsense"},
		{"CREATE USER", ""}, {"CREATE /* PASSWORD */ ROLE x", "-- more"}, {"ALTER USER x PASSWORD 'a'", "'b'"}, {"CREATE USER x LOGIN", "'"},
		{"ALTER USER x IN DATABASE y", "$$"}, {"CREATE GROUP x", "/*"}, {"SELECT 1; ALTER USER x", "; SELECT 2"}, {"ALTERR USER x", ""}, {"DROP USER x", ""},
		{"SELECT x", ""}, {"SELECT 1 AS x, '", "'"}, {"SET x", ""}, {"CLAIM STREAM s", ""},
	} {
		f.Add(s[0], s[1])
	}
	const secret = "Xq7vZ"
	f.Fuzz(func(t *testing.T, before, after string) {
		for _, literal := range []string{"'" + secret + "'", "$$" + secret + "$$", "E'" + secret + "\\n'", "U&'" + secret + "'", "'a'\n'" + secret + "'"} {
			query := before + " PASSWORD " + literal + " " + after
			statements, err := Parse(query)
			if err != nil && strings.Contains(fmt.Sprintf("%+v", *err.(*pgerror.Error)), secret) {
				t.Errorf("the error of %q has the password: %v", query, err)
			}
			for _, s := range statements {
				if isAboutRole(s) && strings.Contains(s.Text(), secret) {
					t.Errorf("the text of %q has the password: %s", query, s.Text())
				}
			}
		}
	})
}

func isAboutRole(s Statement) bool {
	switch s.(type) {
	case *CreateRole, *AlterRole:
		return true
	}
	return false
}
