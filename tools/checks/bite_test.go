package checks

import (
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestChecksBite_Slow fails where a check would pass over the offence that it is for.
func TestChecksBite_Slow(t *testing.T) {
	longtest.Slow(t)
	fset := token.NewFileSet()
	from := fromSource(t, fset)
	all := func(text string) []string {
		f := source(t, fset, text)
		found, err := leaks(from, []goFile{f})
		if err != nil {
			t.Fatal(err)
		}
		return slices.Concat(found, impurities(f), foreignWords(f), houseRules(f), errorTexts(f), hiddenEffects(f))
	}
	for offence, want := range map[string]string{
		`import "os"; var x = os.Args`:                      "imports os",
		`import "time"; func f() any { return time.Now() }`: "time.Now in the core",
		`import _ "` + module + `/internal/atomicfile"`:     "not known to be pure",
		`func f() { go f() }`:                               "goroutines",
		`var c chan int`:                                    "goroutines",
		`func f(m map[int]int) (s []int) { for k := range m { s = append(s, k) }; return s }`:          "ranges over a map in f",
		`import "maps"; func f(m map[int]int) { for range maps.Keys(m) {} }`:                           "ranges over a map in f",
		`import ("maps"; "slices"); func f(m map[int]int) any { return slices.Collect(maps.Keys(m)) }`: "maps.Keys without",
		`var n int; func f() { n++ }`:                                     "assigns to the global n",
		`var m = map[int]struct{ a []int }{}; func f() { m[1].a[2] = 3 }`: "assigns to the global m",
		`type leaderEpoch int`:                                            "the word is writer",
		`func FuzzF() {}`:                                                 "fuzztest.Varied",
		`func init() {}`:                                                  "func init",
		`func f(ok bool) { if f(ok); ok {} }`:                             "side effect",
		`func f(a, b int) { if a = 1; b > 0 {} }`:                         "side effect",
		"// TO" + "DO: later\nvar x int":                                  "show it by a test",
		`import "errors"; var e = errors.New("The disk failed")`:          "lower case",
		`import "fmt"; var e = fmt.Errorf("no.")`:                         "lower case",
	} {
		if found := all(offence); !slices.ContainsFunc(found, func(s string) bool { return strings.Contains(s, want) }) {
			t.Errorf("%s\nfound %q, want one with %q", offence, found, want)
		}
	}
	for _, fine := range []string{
		`import ("maps"; "slices"); func f(m map[int]int) []int { return slices.Sorted(maps.Keys(m)) }`,
		`func sortedKeys(m map[int]int) (s []int) { for k := range m { s = append(s, k) }; return s }`,
		`import "time"; func f(now, then time.Duration) bool { n := 1; n++; return now > then }`,
	} {
		if found := all(fine); len(found) > 0 {
			t.Errorf("%s\nfound %q", fine, found)
		}
	}
}

// source is a file of package core with that text.
func source(t *testing.T, fset *token.FileSet, text string) goFile {
	t.Helper()
	f, err := parser.ParseFile(fset, "x.go", "package core\n"+text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return goFile{name: "catalog/state/x_test.go", ast: f, fset: fset}
}
