package server

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/scrub"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/monitor/survival"
	"github.com/walle-log/walle/replication/node"
)

// metrics returns the metrics of the process, and those of the node that are cheap to
// read.
func (s *server) metrics() *prometheus.Registry {
	r := s.meters.Registry
	gauge := func(name, help string, value func() float64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	gauge("walle_catalog_version", "Last entry of the system stream that this node has applied to its catalog.", func() float64 {
		return float64(s.catalog.Snapshot().Version())
	})
	gauge("walle_streams", "Streams in the catalog.", func() float64 { return float64(s.catalog.Snapshot().Len()) })
	gauge("walle_peers", "Other nodes that this node knows.", func() float64 { return float64(len(s.net.Peers())) })
	gauge("walle_peers_connected", "Other nodes that this node is connected to.", func() float64 {
		n := 0
		for _, p := range s.net.Peers() {
			if p.Connected {
				n++
			}
		}
		return float64(n)
	})
	gauge("walle_disk_bytes", "Size of the data directory in bytes.", func() float64 {
		return float64(s.monitor.diskBytes.get())
	})
	gauge("walle_disk_free_bytes", "Free bytes on the disk of the data directory.", func() float64 {
		return float64(s.store.Space().Free)
	})
	gauge("walle_disk_full", "1 while less than --min-free is free and the node accepts no new entries, otherwise 0.", func() float64 {
		if s.store.Space().Room != node.RoomEnough {
			return 1
		}
		return 0
	})
	gauge("walle_in_flight_bytes", "Bytes of appends in flight from sessions of this node. At 16 MiB, sessions wait.", func() float64 {
		return float64(s.engine.Held().InFlight)
	})
	gauge("walle_kept_bytes", "Bytes of committed entries kept in memory for replicas that are behind.", func() float64 {
		return float64(s.engine.Held().Kept)
	})
	if s.certs != nil {
		gauge("walle_certificate_expiry_timestamp_seconds", "When the certificate of this node ends, or that of its CA if that is earlier, in Unix time.", func() float64 {
			return float64(s.certs.Current().Expires.Unix())
		})
		counter := func(name, help string, value func() uint64) {
			r.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(value()) }))
		}
		counter("walle_insecure_sessions_total", "Sessions and HTTP requests that --accept-insecure has let in without TLS, or without a proof.", s.sql.front.Logins().Insecure)
		counter("walle_insecure_peer_connections_total", "Connections with other nodes that --accept-insecure has allowed without TLS.", s.net.Insecure)
	}
	s.scrubMetrics(r)
	r.MustRegister(metrics.Collector(s.collectNode), metrics.Collector(s.collectPeers), metrics.Collector(s.collectPurges), s.streamMetrics())
	r.MustRegister(s.clock.metrics(), metrics.Collector(s.collectArchive), metrics.Collector(s.collectBackup), s.roleMetrics())
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// scrubMetrics adds the metrics of the scrub, counted since the node's start.
func (s *server) scrubMetrics(r *prometheus.Registry) {
	for _, m := range []struct {
		name, help string
		value      func(scrub.Totals) uint64
	}{
		{"rounds", "Completed scrub rounds over all replicas of this node.", func(t scrub.Totals) uint64 { return t.Rounds }},
		{"entries", "Undamaged entries that the scrub has read, counted in each round.", func(t scrub.Totals) uint64 { return t.Entries }},
		{"bytes", "Bytes of data in undamaged entries that the scrub has read.", func(t scrub.Totals) uint64 { return t.Bytes }},
		{"damaged_ranges", "Ranges of damaged entries that the scrub has found.", func(t scrub.Totals) uint64 { return t.Ranges }},
		{"damaged_entries", "Damaged entries that the scrub has found.", func(t scrub.Totals) uint64 { return t.Damaged }},
		{"repaired_entries", "Damaged entries that have been repaired or trimmed.", func(t scrub.Totals) uint64 { return t.Repaired }},
	} {
		r.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "walle_scrub_" + m.name + "_total", Help: m.help},
			func() float64 { return float64(m.value(s.engine.Scrubber.Totals())) }))
	}
	r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "walle_scrub_round_ratio", Help: "Progress of the current scrub round, from 0 to 1, by replicas.",
	}, func() float64 {
		t := s.engine.Scrubber.Totals()
		return float64(t.Done) / float64(max(1, t.Replicas))
	}))
}

// collectNode reports the state of this node, and of the streams as it sees them.
func (s *server) collectNode(out metrics.Scrape) {
	out.Gauge("walle_build_info", "1, with the version of the program.", 1, "version", s.cfg.Version)
	out.Flag("walle_ready", "1 if /readyz passed at the last check, a few seconds ago.", s.monitor.ready.Load())
	out.Gauge("walle_fsync_oldest_seconds", "How long the oldest write has been waiting for the disk.",
		s.engine.Status.SyncTimes().Oldest.Seconds())
	out.Counter("walle_write_stall_seconds_total", "Time in which writes waited for flushes and compactions.",
		s.store.Stalled().Seconds())
	out.Gauge("walle_disk_min_free_bytes", "The value of --min-free.", float64(s.store.Space().Reserve))
	out.Gauge("walle_sessions_limit", "The value of --max-connections.", float64(s.files.connections))
	for state, count := range s.sql.front.SessionStates() {
		out.Gauge("walle_sessions", "Sessions of this node.", float64(count), "state", state)
	}
	g := s.sql.front.Cluster().Health.Gauges()
	out.Gauge("walle_streams_unavailable", "Streams that cannot take appends, as this node sees them.",
		float64(g.Unavailable))
	out.Gauge("walle_streams_underreplicated", "Streams that lack a complete copy, as this node sees them.",
		float64(g.Underreplicated))
	for kind, count := range survival.MostStopped(g.Members) {
		out.Gauge("walle_survival_stopped_streams", "Streams that the worst loss of one host, zone or region would stop.",
			float64(count), "kind", string(kind))
	}
	for problem, count := range g.Chores {
		out.Gauge("walle_needs_attention", "Streams and consumers of this node that wait for a person.", float64(count),
			"problem", string(problem))
	}
	for problem, idle := range g.Stalled {
		out.Gauge("walle_stalled_seconds", "For how long stalled work has not advanced on this node; 0 if there is none.",
			idle.Seconds(), "problem", string(problem))
	}
	for problem, count := range g.Archive {
		out.Gauge("walle_archive_problems", "Above 0 while this node finds a problem of the archive.", float64(count),
			"problem", string(problem))
	}
	out.Gauge("walle_replica_missing_entries", "Entries in the gaps of this node's replicas.", float64(g.MissingEntries))
	for state, count := range map[string]int{
		"complete": g.Complete, "incomplete": g.Incomplete, "damaged": g.Damaged, "absent": g.Absent, "set_aside": g.Aside,
	} {
		out.Gauge("walle_replicas", "Replicas of this node.", float64(count), "state", state)
	}
}

func (s *server) collectPeers(out metrics.Scrape) {
	snapshot, seen := s.catalog.Snapshot(), make(map[string]bool)
	for _, p := range s.net.Peers() {
		_, listed := snapshot.NodeByID(p.ID)
		// A replacement node may have the name of the node that it replaces, and a duplicate series would fail the
		// scrape.
		if listed && snapshot.StateOf(p.ID) == state.NodeDropped || seen[p.Name] {
			continue
		}
		seen[p.Name] = true
		out.Flag("walle_peer_up", "1 while this node is connected to the peer.", p.Connected, "peer", p.Name)
		out.Flag("walle_peer_silent", "1 while the peer neither answers nor refuses connections.",
			!p.Connected && !p.Absent, "peer", p.Name)
		out.Flag("walle_peer_calls_failing", "1 while the peer is connected, but cannot be dialled for calls.",
			p.CallsFail, "peer", p.Name)
		out.Counter("walle_peer_sent_bytes_total", "Bytes of replication messages sent to the peer.",
			float64(p.Live.Sent+p.Bulk.Sent), "peer", p.Name)
		if p.Connected && p.RTT > 0 {
			out.Gauge("walle_peer_rtt_seconds", "Round trip of the last ping to the peer.", p.RTT.Seconds(), "peer", p.Name)
		}
	}
}

func (s *server) collectBackup(out metrics.Scrape) {
	b := s.catalog.Snapshot().LastBackup()
	out.Flag("walle_backup_overdue", "1 while the last complete backup is older than max_backup_age.",
		b.IsOverdue(s.engine.TimeOfDay(time.Now())))
	out.Gauge("walle_backup_timestamp_seconds", "When the last complete backup began, in Unix time; 0 if there is none.",
		float64(time.UnixMicro(b.AsOf).Unix()))
}

func (s *server) collectArchive(out metrics.Scrape) {
	t := &s.archive.Traffic
	for method, count := range map[string]int64{
		"get": t.Gets.Load(), "put": t.Puts.Load(), "list": t.Lists.Load(), "delete": t.Removes.Load(),
	} {
		out.Counter("walle_archive_requests_total", "Requests to the archive, with retries and each page of a listing.", float64(count), "method", method)
	}
	out.Counter("walle_archive_failures_total", "Requests to the archive that have failed.", float64(t.Failures.Load()))
	out.Counter("walle_archive_read_bytes_total", "Bytes received from the archive.", float64(t.BytesRead.Load()))
	out.Counter("walle_archive_written_bytes_total", "Bytes sent to the archive.", float64(t.BytesWritten.Load()))
	out.Gauge("walle_archive_cache_bytes", "Memory that the cache of the archive takes.", float64(s.archive.CachedBytes()))
	var bytes int64
	for d := range s.catalog.Snapshot().Archived() {
		bytes += d.Archived.Bytes
	}
	out.Gauge("walle_archive_bytes", "Size of the archived entries of all streams.", float64(bytes))
}
