package main

// logicalMutants break the rules of package logical.
func logicalMutants() []mutant {
	list := []mutant{
		{name: "a transaction ends at its commit", file: "lsn.go", rests: "R1",
			old: "changeOf(e) + commitOffset", new: "changeOf(e) + endOffset"},
		{name: "a transaction ends after the next commit", file: "lsn.go", rests: "R1",
			old: "changeOf(e) + endOffset", new: "changeOf(e) + 25"},
		{name: "a keepalive names the end of the page", file: "sender.go", rests: "R2",
			old: "s.sent = entries[i].ID", new: "s.sent = entries[len(entries)-1].ID"},
		{name: "a page of entries is one transaction", file: "sender.go", rests: "R3",
			old: "	for i := range entries {\n", new: `
				emit, last := encoder.Emit, len(entries)-1
				defer func() { encoder.Emit = emit }()
				for i := range entries {
					encoder.Emit = func(at LSN, m []byte) {
						if m[0] == 'B' && i == 0 {
							emit(at, s.Plugin.begin(nil, &entries[last]))
						} else if m[0] != 'B' && (m[0] != 'C' || i == last) {
							emit(at, m)
						}
					}
				`},
		{name: "a slot skips what was trimmed", file: "slot.go", rests: "R4",
			old: "case unbound && asked.Entry() == 0:", new: "case max(asked.Entry(), s.Confirmed) < stream.First:"},
		{name: "a subscriber that has lost entries goes on at its slot", file: "slot.go", rests: "R4",
			old: "case s.Resends && asked > Origin", new: "case false && asked > Origin"},
		{name: "any client that is behind its slot gets entries again", file: "slot.go", rests: "R4",
			old: "case s.Resends && asked > Origin", new: "case asked > Origin"},
		{name: "a subscription stops because entries that it has confirmed are trimmed", file: "slot.go", rests: "R4",
			old: " && asked.Entry()+1 >= stream.First:", new: ":"},
		{name: "a slot goes on in a new stream of the same name", file: "slot.go", rests: "R4",
			old: "case s.History.Stream != stream.History.Stream:", new: "case false:"},
		{name: "a slot takes a position that it has not sent", file: "slot.go", rests: "R4",
			old: "if s.Unused && asked.Entry() > s.Confirmed {", new: "if false {"},
		{name: "a slot goes on after a recovery", file: "slot.go", rests: "R4",
			old: "case s.History.Recovered != stream.History.Recovered:", new: "case false:"},
		{name: "a table begins later than its subscription", file: "sync.go", rests: "R4",
			old: "waits); i >= 0", new: "waits); i >= 0 && len(last) == 1"},
		{name: "the sum of a row looks like a position", file: "sender.go", rests: "R5",
			old: "shift(s.Plugin, at, len(message))", new: "at"},
		{name: "the sum of a row is confirmed at face value", file: "feedback.go", rests: "R5",
			old: "l -= min(l, s.reach)", new: ""},
		{name: "a subscriber starts at the sum of a row", file: "slot.go", rests: "R5",
			old: "case asked.isSum():\n\t\tafter", new: "case false:\n\t\tafter"},
		{name: "the sum of a commit looks like one beyond a later commit", file: "pgoutput.go", rests: "R5",
			old: "return commitOf(e) + 1,", new: "return EndOf(e),"},
		{name: "a sum is taken for a late row in silence", file: "slot.go", rests: "R5",
			old: "case asked.isLate() && after > s.Confirmed:", new: "case false:"},
		{name: "the sum of a long commit skips entries in silence", file: "sum.go", rests: "R5",
			old: "length < perEntry {", new: "length <= perEntry {"},
		{name: "a sync worker may stop at its start", file: "handover.go", rests: "R6",
			old: "s.reported > s.SyncFrom", new: "s.reported >= s.SyncFrom"},
		{name: "a sync goes on when its apply worker comes back", file: "handover.go", rests: "R6",
			old: "return !s.New && ", new: "return false && "},
		{name: "a sync goes on if the slot of its apply worker has not moved", file: "handover.go", rests: "R6",
			old: "asked == 0 || ", new: ""},
		{name: "a sync worker answers before it has looked at its goal", file: "handover.go", rests: "R6",
			old: "[]byte{'C', 0}", new: "[]byte{'O', 0}"},
	}
	for i := range list {
		m := &list[i]
		m.name, m.dir, m.hunter, m.quick = "logical replication: "+m.name, "pgfront/logical", senders, true
	}
	return list
}
