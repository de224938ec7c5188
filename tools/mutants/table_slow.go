package main

// slowMutants bring back timeouts that a slow link or disk never meets, and bytes that are sent for nothing.
func slowMutants() []mutant {
	const progress, traffic, outflow, grpcnet = "progress", "bytes are needed", "replication/outflow", "replication/grpcnet"
	scene := func(run string) test { return test{"replication/sim", run} }
	return []mutant{
		{name: "a claim gives up a tail that is on its way", file: "underway.go", rests: progress,
			test: scene("TestSlowTakeover"), old: "\t\tw.tailMoved(now)\n", new: ""},
		{name: "a claim lets others in while it waits for the tail", file: "recovery.go", rests: progress,
			test: scene("TestSlowTakeover"), old: "if silent {\n\t\tw.holdOthersOff", new: "if false {\n\t\tw.holdOthersOff"},
		{name: "claims with force interrupt each other for ever", file: "underway.go", rests: progress,
			test: scene("TestSlowClaimsWithForce"), old: "w.round.tail.slow || w.Elected()", new: "w.Elected()"},
		{name: "the lease waits behind a large group", file: "underway.go", rests: progress,
			test: scene("TestSlowAppend"), old: "p.sentAt > max(p.renewed, p.leaseFrom)", new: "false"},
		{name: "an append times out while it is on its way", file: "proposal.go", rests: progress,
			test: scene("TestSlowAppend"), old: "movedAt > p.began", new: "false"},
		{name: "a slow link counts as the loss of a majority", file: "proposal.go", rests: progress,
			test: scene("TestSlowAppend"), old: "w.Advanced().Add", new: "w.committedAt.Add"},
		{name: "a replica asks another member for a chunk that is on its way", file: "underway.go", rests: traffic,
			test: scene("TestSlowBackfill"), old: "b.at = now.Add(underwayFor)", new: ""},
		{name: "a heartbeat overtakes the entries before it", dir: outflow, file: "flow.go", rests: traffic,
			test: test{outflow, "TestOvertaking"}, old: "return !m.IsRenewal()", new: "return len(m.Entries) > 0"},
		{name: "a link's buffers take all that waits", dir: outflow, file: "window.go", rests: progress,
			test: test{outflow, "TestWindow"}, old: "w.sent-w.confirmed >= size", new: "false"},
		{name: "the frames of a backlog grow with the window", dir: outflow, file: "queue.go", rests: progress,
			test: test{outflow, "TestBacklogLeavesInSmallFrames"}, old: "min(total, q.cfg.FrameBytes)", new: "total"},
		{name: "a full queue drops the answers to pings", dir: grpcnet, file: "queue.go", rests: progress,
			test: test{grpcnet, "TestBackfillAfterStall"}, old: "q.out.PutConfirmation(", new: "q.out.Put("},
		{name: "a full socket delays the end of its connection", dir: grpcnet, file: "dial.go", rests: progress,
			test: test{grpcnet, "TestSilentPeerWithFullPipe"}, old: "{ c.socket.Close() }", new: "{}"},
		{name: "a stream without a majority stops the appends of others", dir: "replication/node", file: "command.go", rests: progress,
			test: test{"replication/node", "TestWindowBesideStuckWriters"}, old: "w.machine.Stuck(s.now)", new: "false"},
		{name: "stuck writers hold any amount of memory", dir: "replication/node", file: "window.go", rests: progress,
			test: test{"replication/node", "TestWindowBesideStuckWriters"}, old: "return shed", new: "return false"},
		{name: "a stuck writer that has ended holds up the appends of others", dir: "replication/node", file: "command.go", rests: progress,
			test: test{"replication/node", "TestWindowAfterEndOfStuckWriter"}, old: "setStuck(&w.flight, false)", new: "setStuck(&w.flight, true)"},
		{name: "a range that is cut off is fetched from its start again", dir: "archive/place", file: "range.go", rests: progress,
			test: test{"archive/place", "TestDownload"}, old: `if d.etag == "" {`, new: "if true {"},
		{name: "a call on a closed connection looks cancelled", dir: grpcnet, file: "call.go", rests: progress,
			test: test{grpcnet, "TestClosedCallsAreNotCancelled"}, old: "codes.Canceled && ctx.Err() != nil", new: "codes.Canceled"},
		{name: "calls to a peer that is back wait for the next attempt to dial", dir: grpcnet, file: "lane.go", rests: progress,
			test: test{grpcnet, "TestCallsToReturnedPeer"}, old: "\t\tl.peer.linked(other.ip)\n", new: ""},
		{name: "a connected peer is dialled only by its name", dir: grpcnet, file: "kept.go", rests: progress,
			test: test{grpcnet, "TestStaleName"}, old: "p.laneEnd = remote", new: "_ = remote"},
		{name: "a connection to the wrong node is kept", dir: grpcnet, file: "dial.go", rests: progress,
			test: test{grpcnet, "TestStaleName"}, old: "err = p.confirm(ctx, conn, addr); err == nil", new: "err == nil"},
	}
}
