package health

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/scrub"
)

// Damage that needs a person must change the verdict, and all other damage must be a note.
func TestDamageFindings(t *testing.T) {
	for _, test := range []struct {
		found  scrub.Totals
		status Status
		says   string
	}{
		{scrub.Totals{Ranges: 1}, Well, "has found damaged entries"}, // a read has met a bad sector
		{scrub.Totals{Ranges: 1, Damaged: 5, Repaired: 5}, Well, "has found damaged entries"},
		{scrub.Totals{Ranges: 2, Damaged: 5, Repaired: 3}, Degraded, "has not repaired 2 damaged entries"},
		{scrub.Totals{Ranges: 1, MayNotStart: true}, Degraded, "may not start again"},
	} {
		n, d := &nodeState{Node: state.Node{ID: 1, Name: "n1"}}, &diagnosis{}
		sent, err := json.Marshal(report{damageReport: damageOf(test.found)})
		if err == nil {
			err = json.Unmarshal(sent, &n.report)
		}
		d.nodeDamage(n)
		if f := d.findings; err != nil || len(f) != 1 || f[0].Status != test.status || !strings.Contains(f[0].Reason, test.says) {
			t.Errorf("%+v: %+v, %v", test.found, f, err)
		}
	}
}
