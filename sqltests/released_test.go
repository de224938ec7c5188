package sqltests_test

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/walle-log/walle/internal/slt"
)

var released = flag.String("released", "", "run the scripts of a release, whose package sqltests is in this `directory`")

// differencesFile lists the records of the last release's scripts that have another outcome on purpose.
const differencesFile = "testdata/differences"

// difference is a line of differencesFile.
type difference struct {
	line    int
	outcome string
	isLast  bool // the records behind it depend on the former outcome, so they do not run
}

// differences are those of one script.
type differences []difference

func differencesOf(t *testing.T, script string) (list differences) {
	if *released == "" {
		return nil
	}
	text, err := os.ReadFile(differencesFile)
	noError(t, err)
	name, err := filepath.Rel(*released, script)
	noError(t, err)
	for line := range strings.Lines(string(text)) {
		line, ok := strings.CutPrefix(strings.TrimSpace(line), name+":")
		if !ok {
			continue
		}
		fields := strings.Split(line, " | ")
		number, isLast := strings.CutSuffix(fields[0], "+")
		n, err := strconv.Atoi(number)
		if err != nil || len(fields) != 3 {
			t.Fatalf("%s: %q needs a record, its new outcome and a reason", differencesFile, line)
		}
		list = append(list, difference{n, fields[1], isLast})
	}
	return list
}

// cut removes the records that do not run.
func (list differences) cut(script *slt.Script) {
	i := slices.IndexFunc(list, func(d difference) bool { return d.isLast })
	if i >= 0 {
		script.Records = slices.DeleteFunc(script.Records, func(r slt.Record) bool { return r.Line > list[i].line })
	}
}

// unlisted returns the problems that the list does not excuse. The test fails if it has one that the script has not.
func (list differences) unlisted(t *testing.T, problems []slt.Problem) []slt.Problem {
	for _, d := range list {
		isListed := func(p slt.Problem) bool { return p.Line == d.line && strings.Contains(p.Complaint, d.outcome) }
		if !slices.ContainsFunc(problems, isListed) {
			t.Errorf("%s: line %d does not have the outcome %q", differencesFile, d.line, d.outcome)
		}
		problems = slices.DeleteFunc(problems, isListed)
	}
	return problems
}
