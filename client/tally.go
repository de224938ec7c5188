package client

import (
	"slices"
	"sync/atomic"
)

// tally counts the bytes of the commands that no snapshot or checkpoint covers yet.
//
// Commands go on during a checkpoint. Which of them it covers is known only later, from its mark, the entry that
// completes it. So the tally has to remember where in the log its bytes are. It groups the commands into runs, each at
// most a sixteenth of the total when the run was filled. That needs few runs, and overestimates by at most one run.
//
// The machine's lock guards it, except for the method bytes.
type tally struct {
	total atomic.Int64
	runs  []commandRun
}

type commandRun struct{ last, bytes int64 }

func (t *tally) bytes() int64 { return t.total.Load() }

// add counts commands that end at an entry.
func (t *tally) add(entry, bytes int64) {
	total := t.total.Add(bytes)
	if n := len(t.runs) - 1; n >= 0 && t.runs[n].bytes+bytes <= total/16 {
		t.runs[n] = commandRun{entry, t.runs[n].bytes + bytes}
		return
	}
	t.runs = append(t.runs, commandRun{entry, bytes})
}

// drop forgets the commands up to an entry, and returns their bytes.
func (t *tally) drop(entry int64) (bytes int64) {
	n := 0
	for ; n < len(t.runs) && t.runs[n].last <= entry; n++ {
		bytes += t.runs[n].bytes
	}
	t.runs = slices.Delete(t.runs, 0, n)
	t.total.Add(-bytes)
	return bytes
}
