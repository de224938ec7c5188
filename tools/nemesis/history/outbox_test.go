package history

import (
	"fmt"
	"strings"
	"testing"
)

// TestCheckRelayed fails if the check of an outbox misses a row that is lost, doubled, invented or out of order.
func TestCheckRelayed(t *testing.T) {
	a, b, c := OutboxRow{1, 0}, OutboxRow{2, 1}, OutboxRow{3, 1}
	for want, stream := range map[string][]OutboxRow{
		"<nil>":             {a, c, b},
		"not in the stream": {a, c},
		"twice":             {a, b, c, b},
		"has not committed": {a, b, c, {4, 3}},
		"overtaken":         {b, a, c},
	} {
		if err := CheckRelayed([]OutboxRow{a, b, c}, stream); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v: got %v, want %s", stream, err, want)
		}
	}
}
