package hazard

import (
	"os"
	"strings"
	"testing"
)

// walle.health sends the operator to the manual, which must have every kind.
func TestKindsAreDocumented(t *testing.T) {
	manual, err := os.ReadFile("../../docs/sql/hazards.md")
	if err != nil {
		t.Fatal(err)
	}
	for kind, row := range table {
		if row.risk == "" || !strings.Contains(string(manual), "| `"+row.name+"` |") {
			t.Errorf("kind %d, %q, is not described", kind, row.name)
		}
	}
}
