package rowrule

import (
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
)

// A backup must not bring a rule that no statement could have made, or that changes the statements of a dump.
func TestVerify(t *testing.T) {
	for text, valid := range map[string]bool{
		"now()": true, "CURRENT_DATE": true, "pg_catalog.lower('A')": true, "('--' || ';')": true,
		"now(); DROP ROLE r": false, "now() --": false, "now() FROM s": false, "(1), (2)": false, "($1)": false,
		"(SELECT 1)": false, "set_config('role', 'r', false)": false, " ": false, "(": false,
	} {
		schema := &state.Schema{Columns: []state.Column{{Name: "c", Type: uint32(datum.TextOID), Typmod: -1, DefaultText: text}}}
		if err := Verify(query.NewPlanner(query.Env{}), "s", schema); (err == nil) != valid {
			t.Errorf("DEFAULT %s: %v", text, err)
		}
	}
}
