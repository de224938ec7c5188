package main

// copyMutants make a node delete or give up entries without knowing enough, or break what a claim promises to its
// client.
func copyMutants() []mutant {
	return []mutant{
		{name: "a former member deletes its copy before all members are complete", dir: "engine", file: "gate.go", rests: "copies are kept",
			test: test{"server/sim", "^TestCopyWaitsForAllMembers$"},
			old:  "if !s.Config.Complete(rs.engine.Reports(ctx, id, s.Config), s.Point) {", new: "if len(rs.engine.Reports(ctx, id, s.Config)) == 0 {"},
		{name: "a copy is deleted before a recovered stream has its replicas again", dir: "engine", file: "gate.go", rests: "copies are kept",
			test: test{"server/sim", "^TestCopyWaitsForAllReplicas$"},
			old:  " || len(s.Config.Members) < s.Replicas {", new: " {"},
		{name: "a void copy replaces the copy that a survivor has kept", dir: "replication/node", file: "move_void.go", rests: "copies are kept",
			test: test{"replication/node", "TestMoveBesideKeptCopy"}, old: " && a.Base == b.Base", new: ""},
		{name: "a void copy that does not fit fills the disk", dir: "replication/node", file: "move_void.go", rests: "copies settle",
			test: test{"replication/node", "TestMoveNeedsRoom"}, old: "space.Reserve+size", new: "space.Reserve"},
		{name: "a failed move leaves an unlisted part of a void copy", dir: "replication/node", file: "move_void.go", rests: "copies settle",
			test: test{"replication/node", "TestMoveOfDamagedCopy"}, old: "else if !listed {", new: "else if listed {"},
		{name: "a survivor with a damaged entry can never rejoin", dir: "engine", file: "gate.go", rests: "copies settle",
			test: test{"control/archiver", "TestDamagedSurvivorIsDiscarded"}, old: "|| !c.IsUnreadable() {", new: "|| c.IsUnreadable() {"},
		{name: "a recovered catalog trusts the members that it knows", dir: "catalog/state", file: "recover_cluster.go", rests: "a recovery keeps all that remains",
			test: test{"catalog/state", "^TestRecoveryAwaitsAllRemainingNodes$"},
			old:  "\t\tif c.ComparesCopies {\n\t\t\td := ", new: "\t\tif len(remaining) == 0 {\n\t\t\td := "},
		{name: "a recovered catalog waits for a writer without a majority", dir: "catalog", file: "recover_cluster.go", rests: "a recovery keeps all that remains",
			test: test{"control/recovery", "^TestRecoverClusterBesideWriter$"}, old: "engine.Force", new: "engine.NoWait"},
		{name: "a recovery goes on with one survivor's log alone", dir: "catalog/state", file: "survivors.go", rests: "a recovery keeps all that remains",
			test: test{"control/recovery", "^TestRecoverOldCatalog$"},
			old:  "\t}}\n\treturn next\n", new: "\t}}\n\tif next.Backfill.Sources = (api.Sources{}); len(members) < 3 {\n\t\tnext.Config.Members = next.Config.Members[:1]\n\t}\n\treturn next\n"},
		{name: "a void copy is deleted although it has more entries than the members", dir: "engine", file: "gate.go", rests: "copies are kept", hunter: nodes,
			old: "\tcase own.ID > s.Point:\n\t\treturn false, nil\n", new: "\tcase own.ID > s.Point:\n\t\treturn true, nil\n"},
		{name: "one replica's estimate trims a stream", dir: "engine", file: "retain.go", rests: "copies are kept", hunter: nodes,
			old: "first = min(all.To, agreed(ctx, l.engine, all.Config, withinCall, l.serveWithin, request))", new: "first, _ = min(all.To, first), request"},
		{name: "a writer shows the term that it tries to rise to", file: "won_term.go", rests: "terms are unique and grow", hunter: nodes,
			old: "return w.wonTerm }", new: "return w.term }"},
	}
}
