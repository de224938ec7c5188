package main

import "slices"

// linkMutants make the layers above the protocol give up on bulk data that is still moving.
func linkMutants() []mutant {
	list := []mutant{
		{name: "a timeout ignores progress", dir: "internal/progress", file: "progress.go",
			old: "reported = time.Now()\n\t}", new: "}"},
		{name: "a pipe fills the buffers of its link", dir: "sequencer", file: "pace.go",
			old: "return p.marks.len() >= p.window\n", new: "return false\n"},
		{name: "a sequencer is idle while a request arrives", dir: "sequencer", file: "pace.go",
			old: "in.sequencer.stir()", new: ""},
		{name: "a transfer carries a request past SETTLE", dir: "sequencer", file: "transfer.go",
			old: "t.began = time.Now()", new: ""},
		{name: "a heartbeat cancels the scan of a member", dir: "engine", file: "page.go",
			old: "m.reader.Store(&ctx)", new: "defer context.AfterFunc(ctx, m.cancel)()"},
		{name: "each retry of a claim reads the tail again", dir: "engine", file: "takeover.go",
			old: "t.finish(req)", new: ""},
		{name: "each save restarts the fetch of the catalog", dir: "catalog", file: "install.go",
			old: "o.get(from == 0)", new: "o.get(true)"},
	}
	for i := range list {
		list[i].name, list[i].rests = "slow link: "+list[i].name, "timeouts measure progress"
		list[i].test = test{"server/sim", "^TestSlowLink"}
	}
	return slices.Concat(list, silenceMutants(), cutOffMutants())
}
