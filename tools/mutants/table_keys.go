package main

// keyMutants make the index of keys hide entries.
func keyMutants() []mutant {
	const rests = "a look-up returns what a scan does"
	return []mutant{
		{name: "a damaged block of the index is trusted", dir: "keys/segment", file: "read.go",
			rests: rests, test: test{"keys/segment", "^TestDamage$"},
			old: "b.record(blockRecords) != b.checksum(r.seed, n)", new: "false"},
		{name: "a look-up takes the end of the index for that of the stream", dir: "keys", file: "scanner.go",
			rests: rests, hunter: nodes, old: "s.search(ctx, own, list, indexed)", new: "s.search(ctx, own, list, s.rest)"},
	}
}
