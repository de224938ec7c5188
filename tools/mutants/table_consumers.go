package main

// consumerMutants make a consumer skip entries or lose its position, or make retention ignore the consumer.
func consumerMutants() []mutant {
	const skips, rises, holds = "consumers skip nothing", "a position falls only by RESTART or recovery", "retention waits for holds"
	acrossTrim := test{"server/sim", "^TestAckAcrossTrim$"}
	list := []mutant{
		{name: "a consumer keeps its position when its stream is recovered", dir: "catalog/state", file: "position.go", rests: skips,
			old: "now.Entry = min(now.Entry, r.Kept)", new: "_ = r"},
		{name: "a consumer's ACK from before a recovery counts for the new entries", dir: "consumer", file: "reader.go", rests: skips,
			old: "	case stream.Config.Recovered != r.at.Recovered:\n",
			new: "	case stream.Config.Recovered != r.at.Recovered:\n		r.at.Recovered = stream.Config.Recovered\n	case false:\n"},
		{name: "a consumer's ACK outlasts a RESTART", dir: "catalog/state", file: "position.go", rests: skips,
			old: "if ack.StartID >= c.StartID {", new: "if ack.StartID > 0 {"},
		{name: "a consumer begins after the entry that it is to read", dir: "consumer", file: "service.go", rests: skips,
			old: "Entry: from - 1, Recovered", new: "Entry: from, Recovered"},
		{name: "a consumer accepts an ACK beyond the commit", dir: "consumer", file: "reader.go", rests: skips,
			old: "	case n > b.Commit:\n", new: "	case false:\n"},
		{name: "a consumer's ACK goes by a trim point that may be old", dir: "consumer", file: "delivery.go", rests: skips,
			test: acrossTrim, old: "_, _ = r.service.Engine.ReadPoint(ctx, stream.ID, stream.Config)", new: "_ = stream"},
		{name: "a consumer's scan counts although it begins after a gap", dir: "consumer", file: "delivery.go", rests: skips,
			test: acrossTrim, old: "s.from <= through+1 && ", new: ""},
		{name: "a consumer accepts an ACK before its position", dir: "consumer", file: "reader.go", rests: rises,
			old: "if n < r.at.Entry {", new: "if false {"},
		{name: "a consumer's position is read from one replica", dir: "catalog", file: "position.go", rests: rises,
			old: "if last, err = c.cfg.Engine.ReadPoint(ctx, d.ID, d.Config); err != nil {",
			new: "known, _ := c.cfg.Engine.Known(d.ID)\n		if last = known.Commit; ctx.Err() != nil {\n			err = ctx.Err()"},
		{name: "a consumer's log is trimmed beyond its last entry", dir: "consumer", file: "reader.go", rests: rises,
			old: "Config: log.Config, First: last}", new: "Config: log.Config, First: last + 1}"},
		{name: "a consumer's fenced reader is told that its ACK counts", dir: "consumer", file: "reader.go", rests: "old readers are fenced",
			old: "	if err := r.Err(); err != nil {\n", new: "	if err := r.Err(); engine.KindOf(err) == engine.KindFenced {\n		return nil\n	} else if err != nil {\n"},
		{name: "a consumer's hold is ignored", dir: "control/retention", file: "hold.go", rests: holds,
			old: "if d.Consumer.Hold {", new: "if false {"},
		{name: "a consumer's hold is one entry short", dir: "catalog/state", file: "position.go", rests: holds,
			old: "next := p.Entry + 1", new: "next := p.Entry + 2"},
		{name: "a consumer that does not answer holds nothing", dir: "control/retention", file: "hold.go", rests: holds,
			test: test{"server/sim", "^TestHoldOfUnreachableConsumer$"},
			old:  "	if err != nil {\n		return 0, err\n", new: "	if err != nil {\n		return limit, nil\n"},
		{name: "a consumer's log is never trimmed", dir: "consumer", file: "reader.go", rests: "a consumer's log stays small",
			old: "case last%every == 0:", new: "case false:"},
	}
	for i := range list {
		list[i].hunter = readers
	}
	return list
}
