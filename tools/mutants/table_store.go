package main

// storeMutants break the storage below the protocol.
func storeMutants() []mutant {
	list := []mutant{
		// These mutants break the meaning of a batch.
		{name: "a cut drops one entry too many", file: "erase.go", rests: "Write.Above", quick: true,
			old: "f.erase(w.Stream, w.Above+1, format.LastEntryID)", new: "f.erase(w.Stream, w.Above, format.LastEntryID)"},
		{name: "a cut leaves one entry", file: "erase.go", rests: "Write.Above",
			old: "f.erase(w.Stream, w.Above+1, format.LastEntryID)", new: "f.erase(w.Stream, w.Above+2, format.LastEntryID)"},
		{name: "a cut goes on into the next stream", file: "drop.go", rests: "streams share nothing",
			old: "format.AppendEntryKeyAfter(nil, stream, high)\n", new: "format.AppendEntryKey(nil, stream+2, 0)\n"},
		{name: "a trim in the store drops one entry too many", file: "fill.go", rests: "Write.Below", quick: true,
			old: "f.erase(w.Stream, 0, w.Below-1)", new: "f.erase(w.Stream, 0, w.Below)"},
		{name: "a trim in the store leaves one entry", file: "fill.go", rests: "Write.Below",
			old: "f.erase(w.Stream, 0, w.Below-1)", new: "f.erase(w.Stream, 0, w.Below-2)"},
		{name: "a range deletion leaves its last entry", file: "drop.go", rests: "Write.Below",
			old: "format.AppendEntryKeyAfter(nil, stream, high)\n", new: "format.AppendEntryKey(nil, stream, high)\n"},

		// These mutants break the handling of packs.
		{name: "a cut takes what is below it in the pack", file: "erase.go", rests: "Write.Above", quick: true,
			old: "if c.enter(c.it.First(), low) && c.pack.Has(low-1) {", new: "if c.enter(c.it.First(), low) && false {"},
		{name: "a trim takes what is above it in the pack", file: "erase.go", rests: "Write.Below",
			old: "if c.pack.Has(high) && c.pack.Has(high+1) {", new: "if false {"},
		{name: "a trim begins above what the last one left", file: "erase.go", rests: "Write.Below",
			old: "e.low = high + 1\n", new: "e.low = high + 2\n"},
		{name: "the end of a stream is known one entry too low", file: "erase.go", rests: "Write.Above",
			old: "max(e.high, high)}", new: "max(e.high, high-1)}"},

		// These mutants break durability.
		{name: "a sync may fail and another be tried", file: "failstop.go", rests: "the first failure is the last",
			old: "if err := do(); err != nil {", new: "if err := do(); err != nil && what != \"sync\" {"},
		{name: "a write that failed is taken as done", file: "failstop.go", rests: "the first failure is the last",
			old: "f.fs.change(\"write\", f.name, func() error {\n\t\t_, err := f.File.Write(p)\n\t\treturn err", new: "f.fs.change(\"write\", f.name, func() error {\n\t\tf.File.Write(p)\n\t\treturn nil"},
		{name: "a table is synced without its buffer", file: "tablefile.go", rests: "a table replaces the log",
			old: "SyncData() error {\n\tif err := f.drain();", new: "SyncData() error {\n\tif err := error(nil);"},

		// These mutants break reads.
		{name: "the checksum of an entry is not compared", file: "scan.go", rests: "damage is a gap",
			old: "err = e.Check()", new: "err = nil"},
		{name: "the log's first entry is taken for its last", file: "load.go", rests: "Loaded.Tail",
			old: "ok := c.last()\n", new: "ok := c.first()\n"},
	}
	for i := range list {
		list[i].dir, list[i].hunter = "engine/store", stores
	}
	return list
}
