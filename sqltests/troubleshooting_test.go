package sqltests_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestTroubleshootingQueries fails if the page has a query about leaders or commands that slt/claims.slt does not run.
func TestTroubleshootingQueries(t *testing.T) {
	script, err := os.ReadFile("slt/claims.slt")
	if err != nil {
		t.Fatal(err)
	}
	blocks, _ := fenced(t, "../docs/troubleshooting.md", "sql")
	queries := regexp.MustCompile(`(?s)SELECT[^;]*walle\.(claims|writers|command)[^;]*`).FindAllString(strings.Join(blocks, ""), -1)
	if len(queries) < 5 {
		t.Errorf("the page has only %q", queries)
	}
	for _, query := range queries {
		if !strings.Contains(string(script), query+"\n") {
			t.Errorf("no script runs %s", query)
		}
	}
}
