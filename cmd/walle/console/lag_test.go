package console

import (
	"strings"
	"testing"
	"time"
)

// A chart of lag must have gaps where there are no samples, and show neither old ones nor those of a namesake.
func TestLagHistory(t *testing.T) {
	var h lagHistory
	for _, step := range []struct {
		at, created, lag int64
		want             string
	}{
		{1000, 1, 7, "null,7]"}, {1011, 1, 8, "null,7,null,8]"}, {1015, 2, 9, "null,null,9]"}, {1910, 1, 0, "[8,null,"},
	} {
		c := consumerDetails{consumer: consumer{Lag: &step.lag}, CreatedAt: time.Unix(step.created, 0)}
		if got, _ := h.add(c, time.Unix(step.at, 0))[0].JSON(); !strings.Contains(got, step.want) {
			t.Errorf("at %d: %s lacks %s", step.at, got, step.want)
		}
	}
	if len(h.samples) != 3 {
		t.Errorf("%d samples are kept", len(h.samples))
	}
}
