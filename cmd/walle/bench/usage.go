package bench

import (
	"slices"

	"github.com/prometheus/procfs"
)

// usage is what processes have used, on systems that report it.
type usage struct {
	bench    float64 // processor time in seconds, user and system
	nodes    float64
	dirtied  []uint64  // bytes of the page cache that each node has changed
	written  uint64    // bytes that the disk has received, from all programs
	memory   []int64   // resident bytes of each node; 0 while it is down
	switches []float64 // context switches of each node's threads
}

// usageOf returns the usage of this process and of the nodes of d, which may be nil. It is
// 0 on systems that do not report it.
func usageOf(d *demo) (u usage) {
	if self, err := procfs.Self(); err == nil {
		u.bench, _ = usageOfProcess(self)
	}
	if d == nil {
		return u
	}
	u.written = writtenToDisk(d.Dir)
	for _, n := range d.Nodes {
		var seconds float64
		var resident int64
		var dirtied uint64
		if p, err := procfs.NewProc(n.PID()); err == nil {
			seconds, resident = usageOfProcess(p)
			if io, err := p.IO(); err == nil {
				dirtied = io.WriteBytes
			}
		}
		u.nodes += seconds
		u.memory = append(u.memory, resident)
		u.dirtied = append(u.dirtied, dirtied)
		u.switches = append(u.switches, switchesOf(n.PID()))
	}
	return u
}

func usageOfProcess(p procfs.Proc) (seconds float64, resident int64) {
	stat, err := p.Stat()
	if err != nil {
		return 0, 0
	}
	return stat.CPUTime(), int64(stat.ResidentMemory())
}

func switchesOf(pid int) (n float64) {
	threads, _ := procfs.AllThreads(pid)
	for _, t := range threads {
		if status, err := t.NewStatus(); err == nil {
			n += float64(status.TotalCtxtSwitches())
		}
	}
	return n
}

// costCurve is how the nodes' processor time has grown with the entries of a load. It is sampled every second.
type costCurve []costSample

type costSample struct{ entries, seconds float64 }

// byTenth returns the processor time per entry, in microseconds, for each tenth of the entries. It returns nil if
// there are too few samples.
func (c costCurve) byTenth() (costs []float64) {
	const parts = 10
	if len(c) <= parts || c[len(c)-1].entries == 0 || c[len(c)-1].seconds == 0 {
		return nil
	}
	all := c[len(c)-1].entries
	for i := range parts {
		from, to := all*float64(i)/parts, all*float64(i+1)/parts
		costs = append(costs, (c.at(to)-c.at(from))*1e6/(to-from))
	}
	return costs
}

// at interpolates the processor time after the given number of entries. The first sample has no entries.
func (c costCurve) at(entries float64) float64 {
	i := slices.IndexFunc(c, func(s costSample) bool { return s.entries >= entries })
	if i == 0 {
		return c[0].seconds
	}
	low, high := c[i-1], c[i]
	return low.seconds + (high.seconds-low.seconds)*(entries-low.entries)/(high.entries-low.entries)
}
