package main

// nameMutants break the meaning of a stream's name.
func nameMutants() []mutant {
	return []mutant{
		{name: "a node knows names before it has caught up", dir: "catalog", file: "fresh.go", rests: "names after a crash", hunter: nodes,
			old: "func (c *Catalog) awaitCaughtUp(ctx context.Context) error {\n", new: "func (c *Catalog) awaitCaughtUp(ctx context.Context) error {\n\tif ctx != nil {\n\t\treturn nil\n\t}\n"},
		{name: "a DROP or RENAME does not say by which name it found the stream", dir: "catalog/state", file: "fold.go", rests: "a name means one stream", hunter: nodes, quick: true,
			old: `return d, ok && (named == "" || named == d.Name)`, new: "return d, ok"},
		{name: "a claim does not look the name up again once it serves", dir: "catalog", file: "claim.go", rests: "a name means one stream",
			test: test{"server/sim", "^TestClaimByOutdatedName$"},
			old:  "d, ok, err = again.result(ctx, claim)\n", new: "d, ok, err = st.catalog.Find(ctx, name)\n"},
		{name: "a DROP or RENAME does not wait for the writer's node", dir: "catalog", file: "statement.go", rests: "a name means one stream",
			test: test{"server/sim", "^TestSequencerRefusesOutdatedColumns$"},
			old:  "\t\terr = st.awaitWriterInformed(ctx, out.Desc)\n", new: "\n"},
		{name: "a start forgets the tombstones that it reads", dir: "catalog", file: "follow.go", rests: "what is dropped is gone",
			test: test{"server/sim", "^TestStartDeletesDroppedStream$"},
			old:  "u.dropped = append(u.dropped, id)\n", new: "\n"},
		{name: "a node that has missed trimmed tombstones keeps the replicas", dir: "catalog", file: "install.go", rests: "what is dropped is gone", hunter: nodes, quick: true,
			old: "u.dropped = append(u.dropped, f.Now().DroppedSince(u.fold.Now(), c.cfg.Engine.Replicas.Stored())...)\n", new: "\n"},
		{name: "a start hosts what the saved catalog lists", dir: "catalog", file: "follow.go", rests: "what is dropped is gone", hunter: nodes, quick: true,
			old: "point, err := c.cfg.Engine.ReadPoint(ctx, replication.SystemStream, c.system)\n",
			new: "point, err := replication.EntryID(0), error(nil)\n"},
	}
}
