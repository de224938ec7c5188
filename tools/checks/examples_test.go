package checks

import (
	"go/doc"
	"go/parser"
	"go/token"
	"path/filepath"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestExamplesAreWholePrograms_Slow fails where an example cannot be pasted into a main package, or go test does not run it.
func TestExamplesAreWholePrograms_Slow(t *testing.T) {
	longtest.Slow(t)
	examples := 0
	for _, f := range goFiles(t) {
		if len(doc.Examples(f.ast)) == 0 {
			continue
		}
		resolved, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, f.name), nil, parser.ParseComments) // Play needs the objects
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range doc.Examples(resolved) {
			examples++
			if e.Play == nil || e.Output == "" {
				t.Errorf("Example%s in %s needs an output, and must use nothing from other files of the tests", e.Name, f.name)
			}
		}
	}
	if examples == 0 {
		t.Error("there is no example")
	}
}
