package main

// silenceMutants let a silent link or disk hold statements up, or take a slow link for a silent one.
func silenceMutants() []mutant {
	const rests = "a majority is enough"
	return []mutant{
		{name: "silence: a pipe waits for the transport", dir: "sequencer", file: "route.go", rests: rests,
			test: inSim("TestSilentLink$"), old: "if p.needsDetour(hop) {", new: "if false {"},
		{name: "silence: a sender forgets its sequencer", dir: "sequencer", file: "detour.go", rests: rests,
			test: inSim("TestSilentLink$"), old: "why.Node = p.node", new: ""},
		{name: "silence: a pipe ends although its link answers", dir: "sequencer", file: "detour.go", rests: rests,
			test: inSim("TestPipeIsKept"), old: " || cfg.Peers.Responsive(hop)", new: ""},
		{name: "silence: a pipe gets less than a lease", dir: "sequencer", file: "detour.go", rests: rests,
			test: inSim("TestPipeIsKept"), old: "silence < cfg.Engine.Patience.For(p.lease)", new: "silence < 0"},
		{name: "silence: a pipe ends although there is no detour", dir: "sequencer", file: "detour.go", rests: rests,
			test: inSim("TestPipeIsKept"), old: "n == cfg.Self || cfg.Peers.Responsive(n)", new: "true"},
		{name: "overdue: the answers of a silent link are dropped", dir: "sequencer", file: "detour.go", rests: rests,
			test: inSim("TestSilentLinkReturns"), old: "p.leaveLocked()", new: ""},
		{name: "overdue: an answered request is sent again", dir: "sequencer", file: "pipe.go", rests: "S3",
			test: inSim("TestSilentLinkReturns"), old: "p.left.noteAnswer(a)", new: ""},
		{name: "overdue: a broken pipe counts as ended cleanly", dir: "sequencer", file: "pipe.go", rests: "S3",
			test: inSim("TestSilentLink$"), old: "= true, untaken", new: "= true, true"},
		{name: "overdue: a superseded pipe breaks", dir: "sequencer", file: "sequencer.go", rests: "S4",
			test: inSim("TestSilentLinkReturns"), old: "q.endSuperseded(superseded)", new: "_ = superseded"},
		{name: "overdue: a session overtakes itself", dir: "sequencer", file: "sender.go", rests: "S7",
			test: inSim("TestSilentLinkReturns"), old: "case d.overdue.sessions[r.session]:", new: "case false:"},
		{name: "overdue: a request has no timeout", dir: "sequencer", file: "overdue.go", rests: "a wait ends",
			test: inSim("TestOverdueAppendTimesOut"), old: "d.passedLocked(r.deadline), ", new: ""},
		{name: "silence: a sender waits for its own replica", dir: "engine", file: "bounds.go", rests: rests,
			test: inSim("TestSilentLink$"), old: "if e.acknowledged(id) > after {", new: "if false {"},
		{name: "silence: a change of the catalog waits for a claim", dir: "catalog", file: "call.go", rests: rests,
			test: inSim("TestSilentLinkToCatalog"), old: "ForWrite(claimHeadStart)", new: "ForWrite(time.Hour)"},
		{name: "silence: late answers do not count", dir: "replication/grpcnet", file: "net.go", rests: rests,
			test: test{"replication/grpcnet", "TestResponsive"},
			old:  "k.ponged.Load()", new: "max(k.answered.Load(), k.ponged.Load()-p.live.rtt.Load())"},
		{name: "silence: a peer is responsive while it is connected", dir: "replication/grpcnet", file: "net.go", rests: rests,
			test: test{"replication/grpcnet", "TestResponsive"}, old: "< 2*n.cfg.Ping", new: "< n.cfg.DeadAfter"},
		{name: "silence: each read waits for a hung disk", dir: "engine", file: "bounds.go", rests: rests,
			test: inSim("TestReadsSkipHungDisk"), old: "hosted && (p.Full() || e.node.Stalled())", new: "hosted && p.Full()"},
	}
}

// cutOffMutants let drivers choose a node that is cut off, or turn them away without need.
func cutOffMutants() []mutant {
	const rests = "drivers find a node that works"
	return []mutant{
		{name: "cut off: a short outage counts", dir: "monitor/cutoff", file: "cutoff.go", rests: rests,
			test: test{"monitor/cutoff", "TestIsCutOff"}, old: " || time.Since(link.Since) < grace", new: ""},
		{name: "cut off: an idle link is down", dir: "monitor/cutoff", file: "cutoff.go", rests: rests,
			test: test{"monitor/cutoff", "TestIsCutOff"}, old: "link.Connected || ", new: ""},
		{name: "cut off: the catalog's majority is ignored", dir: "monitor/cutoff", file: "cutoff.go", rests: rests,
			test: test{"monitor/cutoff", "TestIsCutOff"}, old: "if snapshot.System().Majority(among) {", new: "if false {"},
		{name: "cut off: a stream's majority is ignored", dir: "monitor/cutoff", file: "cutoff.go", rests: rests,
			test: test{"monitor/cutoff", "TestIsCutOff"},
			old:  "stream.Config.Majority(among)", new: "stream.Config.Majority(among) && false"},
		{name: "cut off: the verdict outlasts its links", dir: "monitor/cutoff", file: "cutoff.go", rests: rests,
			test: test{"monitor/cutoff", "TestIsCutOff"}, old: " || !slices.Equal(reached, d.reached)", new: ""},
		{name: "cut off: the verdict outlasts its catalog", dir: "monitor/cutoff", file: "cutoff.go", rests: rests,
			test: test{"monitor/cutoff", "TestIsCutOff"}, old: "snapshot != d.snapshot || ", new: ""},
		{name: "cut off: older sessions see a standby", dir: "pgfront/settings", file: "standby.go", rests: rests,
			test: test{"pgfront/settings", "TestCutOff"}, old: "(s.beganCutOff && s.isCutOff())", new: "s.isCutOff()"},
		{name: "cut off: a session sees a standby after the partition", dir: "pgfront/settings", file: "standby.go", rests: rests,
			test: test{"pgfront/settings", "TestCutOff"}, old: "(s.beganCutOff && s.isCutOff())", new: "s.beganCutOff"},
		{name: "cut off: the end is not reported", dir: "pgfront/settings", file: "transaction.go", rests: rests,
			test: test{"pgfront/settings", "TestCutOff"}, old: "if s.beganCutOff {", new: "if false {"},
		{name: "cut off: a session without a timeout sees a standby", dir: "pgfront/settings", file: "standby.go", rests: rests,
			test: test{"pgfront/settings", "TestCutOff"}, old: "s.Timeouts.Append != Unlimited && ", new: ""},
		{name: "cut off: the login reports a primary", dir: "pgfront/settings", file: "standby.go", rests: rests,
			test: test{"pgfront/settings", "TestCutOff"}, old: "if !s.beganCutOff {", new: "if true {"},
		{name: "cut off: prefer-standby seeks the node out", dir: "pgfront/settings", file: "session.go", rests: rests,
			test: test{"pgfront", "TestCutOffNodeIsReadOnly"}, old: "OnOff(s.owner.IsDrained())", new: "OnOff(s.posesAsReadOnly())"},
		{name: "cut off: a command stays outside", dir: "cmd/walle/client", file: "client.go", rests: rests,
			test: test{"cmd/walle/client", "TestCutOffNodeIsLastChoice"}, old: "if hasSkippedReadOnly(err) {", new: "if false {"},
		{name: "cut off: a command accepts a drained node", dir: "cmd/walle/client", file: "cut_off.go", rests: rests,
			test: test{"cmd/walle/client", "TestCutOffNodeIsLastChoice"}, old: "if isCutOff(conn) {", new: "if true {"},
	}
}
