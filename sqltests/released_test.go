package sqltests_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/sqltests"
)

var released = flag.String("released", "", "run the scripts of a release, whose package sqltests is in this `directory`")

// differencesFile lists the records of the last release's scripts that have another outcome on purpose.
const differencesFile = "testdata/differences"

// unlistedDifferences returns the problems of a released script that differencesFile does not excuse. The test fails if
// that file lists one that the script does not have.
func unlistedDifferences(t *testing.T, script string, problems []sqltests.Problem) []sqltests.Problem {
	text, err := os.ReadFile(differencesFile)
	if err != nil {
		t.Fatal(err)
	}
	name, err := filepath.Rel(*released, script)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, name+":") {
			continue
		}
		fields := strings.Split(strings.TrimSpace(line), " | ")
		if len(fields) != 3 {
			t.Fatalf("%s: %q needs a record, its new outcome and a reason", differencesFile, line)
		}
		record, outcome := fields[0], fields[1]
		isListed := func(p sqltests.Problem) bool {
			return fmt.Sprint(name, ":", p.Line) == record && strings.Contains(p.Complaint, outcome)
		}
		if !slices.ContainsFunc(problems, isListed) {
			t.Errorf("%s: %s does not have the outcome %q", differencesFile, record, outcome)
		}
		problems = slices.DeleteFunc(problems, isListed)
	}
	return problems
}
