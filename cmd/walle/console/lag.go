package console

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"
)

// lagSeconds is how far the charts of a consumer reach back.
const lagSeconds = 15 * 60

// lagHistory keeps the samples that the consumers' pages have shown, since the nodes keep no history per consumer. Any
// goroutine may use it.
type lagHistory struct {
	mu      sync.Mutex // guards samples
	samples map[lagID]consumerDetails
}

type lagID struct {
	name    string
	created int64 // distinguishes a consumer from an earlier one with the same name
	time    int64 // seconds since 1970, a multiple of sampleSeconds
}

func (h *lagHistory) loadCharts(ctx context.Context, s *session, q params) (any, error) {
	c, err := selectConsumer(ctx, s, q.Get("consumer"))
	if err != nil {
		return nil, err
	}
	return h.add(c, time.Now()), nil
}

// add records a sample, and returns the consumer's charts. They span at least a minute.
func (h *lagHistory) add(c consumerDetails, at time.Time) []chart {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.samples == nil {
		h.samples = map[lagID]consumerDetails{}
	}
	now := at.Unix() / sampleSeconds * sampleSeconds
	id := func(t int64) lagID { return lagID{c.Name, c.CreatedAt.UnixMicro(), t} }
	maps.DeleteFunc(h.samples, func(id lagID, _ consumerDetails) bool { return id.time < now-lagSeconds })
	h.samples[id(now)] = c
	var times []int64
	var lag, inFlight, delayed, parked []*float64
	for t := now - lagSeconds; t <= now; t += sampleSeconds {
		if s, ok := h.samples[id(t)]; ok || times != nil || t >= now-60 {
			times = append(times, t)
			lag, inFlight = append(lag, point(cmp.Or(s.Unfinished, s.Lag))), append(inFlight, point(s.InFlight))
			delayed, parked = append(delayed, point(s.Delayed)), append(parked, point(s.Parked))
		}
	}
	charts := []chart{{"Lag", "", times, []line{{"entries", "--line-1", lag}}, []bool{}}}
	if c.Unfinished != nil {
		charts[0].Title = "Unfinished"
	}
	if c.HasWorkers() {
		lines := []line{{"in flight", "--line-2", inFlight}, {"delayed", "--line-3", delayed}, {"parked", "--line-bad", parked}}
		charts = append(charts, chart{"Deliveries", "", times, lines, []bool{}})
	}
	return charts
}

func point(n *int64) *float64 {
	if n == nil {
		return nil
	}
	return new(float64(*n))
}
