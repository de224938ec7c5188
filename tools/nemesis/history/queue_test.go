package history

import (
	"strings"
	"testing"
	"time"
)

// TestQueue fails if the check of workers misses a broken guarantee, or reports a correct history.
func TestQueue(t *testing.T) {
	got := func(entry int64, attempt int, at time.Duration, ack Outcome) Delivery {
		return Delivery{
			Span: Span{Call: at, Return: at + 1}, Entry: entry, Attempt: attempt,
			Ack: &Ack{Span: Span{Call: at + 5, Return: at + 6}, Outcome: ack},
		}
	}
	for _, c := range []struct {
		want       string
		parked     []int64
		deliveries []Delivery
	}{
		{"", nil, []Delivery{got(1, 1, 0, Unknown), got(1, 2, 20, Applied), got(2, 1, 30, Unknown)}},
		{"", []int64{1}, []Delivery{got(1, 1, 0, NotApplied)}},
		{"entry 2 is neither done nor parked", nil, []Delivery{got(1, 1, 0, Applied)}},
		{"entry 1 is neither done nor parked", nil, []Delivery{got(1, 1, 0, Unknown), got(1, 2, 20, NotApplied)}},
		{"has acknowledged", nil, []Delivery{got(1, 2, 20, Applied), got(1, 1, 0, Applied)}},
		{"both got attempt 1", nil, []Delivery{got(1, 1, 0, Applied), got(1, 1, 20, Applied)}},
		{"went back", nil, []Delivery{got(1, 2, 0, Applied), got(1, 1, 20, Unknown)}},
		{"before the timeout", nil, []Delivery{got(1, 1, 0, NotApplied), got(1, 2, 8, Applied)}},
		{"overtaken entry 1", nil, []Delivery{got(1, 1, 0, Applied), got(2, 1, 2, Applied)}},
		{"overtaken a parked", []int64{1}, []Delivery{got(1, 1, 0, Unknown), got(2, 1, 20, Applied)}},
		{"although it was acknowledged", []int64{1}, []Delivery{got(1, 1, 0, Applied)}},
	} {
		q := Queue{Timeout: 10}
		for _, d := range c.deliveries {
			q.Delivered(d)
		}
		q.Check(Remains{Keys: []string{"a", "a"}, Parked: c.parked})
		if found := strings.Join(q.Violations(), "\n"); !strings.Contains(found, c.want) || c.want == "" && found != "" {
			t.Errorf("found %q, want %q", found, c.want)
		}
	}
}
