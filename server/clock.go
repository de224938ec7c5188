package server

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/walle-log/walle/engine/clock"
	"github.com/walle-log/walle/internal/atomicfile"
	"github.com/walle-log/walle/replication/node"
)

// clockKeeper holds the node's clock, and keeps comparing it with the other nodes' clocks until close is called.
type clockKeeper struct {
	*clock.Clock
	stop    context.CancelFunc
	running sync.WaitGroup
}

// openClock starts the node's clock. The clock follows the majority of the nodes, so the peers must be known by then.
// Otherwise the node would count as a majority by itself.
func (s *server) openClock(context.Context) error {
	machine, err := node.NewSystemClock()
	if err != nil {
		return err
	}
	file := backdatedFile(filepath.Join(s.cfg.Data, "BACKDATED"))
	backdated, err := file.load()
	if err != nil { // refusing to start would do more harm than this error does
		s.log.Warn("cannot read the past jumps of the clocks: retention may delete entries early", "file", file, "error", err)
	}
	ctx, stop := context.WithCancel(context.Background())
	k := &clockKeeper{stop: stop, Clock: clock.New(clock.Config{
		Machine: machine, Peers: s.clockPeers, Links: s.net.Changed, Call: s.net.Call, Logger: s.log, Hold: s.cfg.ClockHold,
		Backdated: backdated, Save: file.save,
	})}
	k.running.Go(func() { k.Run(ctx) })
	s.clock = k
	return nil
}

// backdatedFile is the path of the file that stores clock.Config.Backdated. The file exists only once the cluster's
// clocks have jumped.
type backdatedFile string

func (f backdatedFile) load() (periods []clock.Period, err error) {
	text, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &periods)
	}
	return periods, err
}

func (f backdatedFile) save(periods []clock.Period) error {
	text, err := json.Marshal(periods)
	if err != nil {
		return err
	}
	return atomicfile.Write(string(f), text, 0o600)
}

// compareClock compares the node's clock with those of its peers, so that a wrong clock is corrected before the node
// serves clients. If no peer answers now, the node's first claim triggers the comparison.
func (s *server) compareClock(ctx context.Context) error {
	s.clock.EnsureCompared(ctx)
	return nil
}

func (s *server) clockPeers() (peers []clock.Peer) {
	for _, p := range s.net.Peers() {
		peers = append(peers, clock.Peer{ID: p.ID, Name: p.Name, Connected: p.Connected})
	}
	return peers
}

func (k *clockKeeper) close() {
	k.stop()
	k.running.Wait()
}

// clockMetrics reports the result of the last comparison.
type clockMetrics struct {
	clock                    *clock.Clock
	offset, correction, jump *prometheus.Desc
}

func (k *clockKeeper) metrics() prometheus.Collector {
	return clockMetrics{
		clock: k.Clock,
		offset: prometheus.NewDesc("walle_peer_clock_offset_seconds",
			"How far the clock of another node's machine is ahead of this machine's. Missing while that node does not answer.", []string{"peer"}, nil),
		correction: prometheus.NewDesc("walle_clock_correction_seconds",
			"What this node adds to its machine's clock. 0 unless that is more than a minute off the majority's.", nil, nil),
		jump: prometheus.NewDesc("walle_clock_jump_seconds",
			"By how much the clocks of the majority have jumped, while this node deletes nothing by age. Otherwise 0.", nil, nil),
	}
}

func (m clockMetrics) Describe(out chan<- *prometheus.Desc) {
	out <- m.offset
	out <- m.correction
	out <- m.jump
}

func (m clockMetrics) Collect(out chan<- prometheus.Metric) {
	for peer, offset := range m.clock.Offsets() {
		out <- prometheus.MustNewConstMetric(m.offset, prometheus.GaugeValue, offset.Seconds(), peer)
	}
	out <- prometheus.MustNewConstMetric(m.correction, prometheus.GaugeValue, m.clock.Correction().Seconds())
	out <- prometheus.MustNewConstMetric(m.jump, prometheus.GaugeValue, m.clock.Jump().By.Seconds())
}
