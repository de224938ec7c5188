package roundtrip

// A frame says how the statements of a wayIn are sent.
type frame int

const (
	alone      frame = iota // each waits for the answer to the previous one
	inBlock                 // between BEGIN and COMMIT
	inBatch                 // in one Query, or before one Sync
	inPipeline              // each with its own Sync, without waiting
	frames                  // the number of frames
)

func (f frame) String() string {
	return [frames]string{"alone", "in a block", "in a batch", "in a pipeline"}[f]
}

// send sends statements in this frame, and returns the rows of RETURNING. For a transaction block, it also returns the
// rows from the given index on, as the block sees them before its commit.
func (f frame) send(t *trip, list []statement, first int) (returned, seen result) {
	switch f {
	case alone:
		for _, s := range list {
			returned.extend(t.writer.send([]statement{s}))
		}
	case inBlock:
		t.writer.exec("BEGIN")
		returned, _ = pick(t.dice, alone, inBatch, inPipeline).send(t, list, first)
		seen = t.writer.query("SELECT %s FROM %s OFFSET %d", listOf(t.columns), t.name, first)
		t.writer.exec("COMMIT")
	case inBatch:
		returned = t.writer.send(list)
	case inPipeline:
		returned = t.writer.send(mapped(list, func(s statement) []statement { return []statement{s} })...)
	}
	return returned, seen
}
