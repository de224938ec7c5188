package bench

import (
	"context"
	"time"
)

// result holds the results of a load.
type result struct {
	Load string `json:"load"` // the load with its parameters
	Unit string `json:"unit"`
	Size string `json:"size"`
	measured
	Processor *processor `json:"processor,omitempty"`
	Resident  []int64    `json:"resident_most_bytes,omitempty"` // of each node
	// Written is how many bytes a node wrote to its disk for each byte of entries, in a demo.
	Written float64 `json:"written_per_byte,omitempty"`
	// ByTenth is the nodes' processor time for an entry in each tenth of the entries, in a demo.
	ByTenth     []float64 `json:"nodes_us_by_tenth,omitempty"`
	Interrupted bool      `json:"interrupted,omitempty"`
	Error       string    `json:"error,omitempty"`
}

// processor is the processor time for an entry, user and system, in microseconds.
type processor struct {
	Nodes    float64   `json:"nodes_us"` // the sum over all nodes; 0 if it is not known
	Bench    float64   `json:"bench_us"`
	Switches []float64 `json:"context_switches,omitempty"` // context switches per entry, for each node
}

// runner runs one load after the other.
type runner struct {
	site     *site
	progress func(load string, warmUp bool, i interval)
}

// run runs a load until its time is over, its operations have ended, or ctx ends. After an error the result has the
// measurements that were made before the error.
func (r *runner) run(ctx context.Context, sp spec) (result, error) {
	p := sp.params
	switch {
	case sp.kind.rounds:
		p.count = p.rounds
	case sp.kind.volume && p.duration == 0 && p.count == 0:
		p.count = max(1, int64(2*p.volume/max(1, p.size.least+p.size.most)))
	case p.duration == 0 && sp.kind.duration != 0:
		p.duration = sp.kind.duration
	case p.duration == 0:
		p.duration = defaultDuration
	}
	if d := r.site.demo; d != nil { // the previous load may have ended while a node was still starting
		if err := d.awaitAll(ctx); err != nil {
			return result{}, err
		}
	}
	defer r.site.settle()
	w, err := sp.kind.load.prepare(ctx, r.site, p)
	if err != nil {
		return result{}, err
	}
	m := &measurement{load: sp.text, rec: newRecorder(p.count), demo: r.site.demo, progress: r.progress}
	m.rec.slowest.limit = p.slowest
	res := result{Load: sp.text, Unit: sp.kind.unit, Size: p.size.String()}
	err = m.run(ctx, w, p)
	res.measured, res.Processor, res.Resident = m.rec.result(), m.processor(), m.resident
	if sp.kind.volume && p.beside == "" { // in shorter loads, much of the data is still in memory at the end
		res.Written, res.ByTenth = m.written(res.Bytes), m.cost.byTenth()
	}
	if ctx.Err() != nil {
		res.Interrupted = true // ignore errors that the interrupt has caused
		return res, nil
	}
	if err != nil {
		res.Error = err.Error()
		return res, err
	}
	if sp.kind.name == "window" {
		r.site.peak[p.size] = res.rate()
	}
	return res, nil
}

// intervalLeast is the minimum length of the last interval of a load.
const intervalLeast = 300 * time.Millisecond

// measurement is a running load.
type measurement struct {
	load     string
	rec      *recorder
	demo     *demo
	progress func(load string, warmUp bool, i interval)

	before, after usage
	resident      []int64 // the maximum for each node
	cost          costCurve
	ticked        time.Duration
}

// run does the warm-up, if there is one, then measures, and waits until the work has
// ended.
func (m *measurement) run(ctx context.Context, w work, p params) error {
	working, stop := context.WithCancel(ctx)
	defer stop()
	var warmUp, over <-chan time.Time // nil channels, which never fire
	if p.count == 0 {
		warmUp = time.After(p.warmUp)
	}
	m.begin() // measure the warm-up as well, for a run that is interrupted during it
	ended := make(chan error, 1)
	go func() { ended <- w(working, m.rec) }()
	second := time.NewTicker(time.Second)
	defer second.Stop()
	for {
		select {
		case <-second.C:
			m.tick(warmUp != nil)
		case <-warmUp:
			warmUp = nil
			m.begin()
			second.Reset(time.Second)
			over = time.After(p.duration)
		case <-over:
			m.end()
			stop()
			return <-ended
		case <-ctx.Done():
			m.end()
			return <-ended
		case err := <-ended:
			m.end()
			return err
		}
	}
}

func (m *measurement) begin() {
	m.before = usageOf(m.demo)
	m.ticked, m.cost = 0, costCurve{{0, m.before.nodes}}
	m.rec.begin(m.rec.now())
}

func (m *measurement) end() {
	now := m.rec.now()
	m.rec.end(now)
	m.after = usageOf(m.demo)
	if now-m.ticked >= intervalLeast || m.ticked == 0 {
		m.tick(false)
	}
}

func (m *measurement) tick(warmUp bool) {
	used := usageOf(m.demo)
	m.cost = append(m.cost, costSample{float64(m.rec.entries()), used.nodes})
	memory := used.memory
	if m.resident == nil {
		m.resident = make([]int64, len(memory))
	}
	for i, n := range memory {
		m.resident[i] = max(m.resident[i], n)
	}
	m.ticked = m.rec.now()
	m.progress(m.load, warmUp, m.rec.tick(m.ticked, memory))
}

// written returns how many bytes the busiest node wrote for each byte stored, or 0 if that is not known. It takes the
// busiest node because the others may be behind.
//
// There are two measurements, and each can only be too high, so the lower one is used. A process's count includes
// every dirtied folio in full, although the file system may write a single block of it. The disk's count includes
// other programs.
func (m *measurement) written(stored int64) float64 {
	var most, all float64
	for i, after := range m.after.dirtied {
		dirtied := float64(after - min(after, m.before.dirtied[i]))
		most, all = max(most, dirtied), all+dirtied
	}
	if disk := float64(m.after.written) - float64(m.before.written); 0 < disk && disk < all {
		most *= disk / all
	}
	return most / float64(max(stored, 1))
}

// processor returns the processor time per entry. It returns nil if that is not known, as when a node has died
// meanwhile.
func (m *measurement) processor() *processor {
	entries := m.rec.entries()
	if entries == 0 || m.after.bench == 0 || m.after.nodes < m.before.nodes {
		return nil
	}
	each := func(before, after float64) float64 { return (after - before) * 1e6 / float64(entries) }
	p := &processor{Nodes: each(m.before.nodes, m.after.nodes), Bench: each(m.before.bench, m.after.bench)}
	for i, n := range m.after.switches {
		p.Switches = append(p.Switches, max(0, n-m.before.switches[i])/float64(entries)) // 0 if the node was started anew
	}
	return p
}
