package main

// logicalMutants break the rules of package logical.
func logicalMutants() []mutant {
	list := []mutant{
		{name: "a transaction ends at its commit", file: "lsn.go", rests: "R1",
			old: "changeOf(e) + commitOffset", new: "changeOf(e) + endOffset"},
		{name: "a transaction ends after the next commit", file: "lsn.go", rests: "R1",
			old: "changeOf(e) + endOffset", new: "changeOf(e) + 25"},
		{name: "a keepalive names the end of the page", file: "sender.go", rests: "R2",
			old: "s.sent = page.Entries[i].ID", new: "s.sent = page.GroupEnd"},
		{name: "a transaction ends with its page", file: "encoder.go", rests: "R3",
			old: "return p.GroupEnd", new: "return p.Entries[i-1].ID"},
		{name: "each entry is a transaction", file: "encoder.go", rests: "R3",
			old: "page.lastOfGroup(i)", new: "e.ID"},
		{name: "a row's position counts for the rows before it", file: "encoder.go", rests: "R3",
			old: "changeOf(first), buf[described:]", new: "changeOf(e.ID), buf[described:]"},
		{name: "a sum moves a slot into a transaction", file: "feedback.go", rests: "R3",
			old: "if guessed {", new: "if false && guessed {"},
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
			old: "if s.Unused && asked.Entry()", new: "if false && asked.Entry()"},
		{name: "a slot goes on after a recovery", file: "slot.go", rests: "R4",
			old: "case s.History.Recovered != stream.History.Recovered:", new: "case false:"},
		{name: "a table begins later than its subscription", file: "sync.go", rests: "R4",
			old: "waits); i >= 0", new: "waits); i >= 0 && len(last) == 1"},
		{name: "the sum of a row looks like a position", file: "sender.go", rests: "R5",
			old: "shift(s.Plugin, at, len(message))", new: "at"},
		{name: "the sum of a row is confirmed at face value", file: "feedback.go", rests: "R5",
			old: "l-min(l, s.reach), true", new: "l, true"},
		{name: "a subscriber starts at the sum of a row", file: "slot.go", rests: "R5",
			old: "case asked.isSum():\n\t\tafter", new: "case false:\n\t\tafter"},
		{name: "the sum of a commit looks like one beyond a later commit", file: "pgoutput.go", rests: "R5",
			old: "return commitOf(e) + 1,", new: "return EndOf(e),"},
		{name: "a sum is taken for a late row", file: "sum.go", rests: "R5",
			old: "return at + vagueOffset", new: "return at + 6"},
		{name: "a subscriber starts at pg_current_wal_lsn()", file: "lsn.go", rests: "R7",
			old: "return l - l%perEntry + vagueOffset", new: "return l"},
		{name: "a slot confirms pg_current_wal_lsn()", file: "feedback.go", rests: "R7",
			old: "case l.IsVague():", new: "case false:"},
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
