package load

import (
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/cmd/walle/internal/appender"
	"github.com/walle-log/walle/replication"
)

// mark is the progress of a load, as it is stored in a file.
type mark struct {
	Inputs   []string  `json:"inputs"` // for messages; Digest identifies the input
	Stream   string    `json:"stream"`
	StreamID int64     `json:"stream_id"`
	Created  time.Time `json:"created_at"`     // of the stream, since other clusters have the same ids
	Rows     bool      `json:"rows,omitempty"` // the stream has columns, and what the load counts as lines are rows

	Lines   int64  `json:"lines"`             // the first lines of the input, which need not be appended any more
	Skipped int64  `json:"skipped,omitempty"` // the first of those, which --from-line has left out
	Digest  uint64 `json:"digest"`            // of Lines
	Runs    []run  `json:"runs,omitempty"`    // where the lines are in the stream
	Columns uint64 `json:"columns,omitempty"` // with which the last of them was sent: see claim

	// Entry is the last entry of the stream that the load knows: one of its lines, or another writer's.
	Entry int64 `json:"entry_id"`
	// Term is that of the last claim that found the lines in the stream.
	Term    replication.Term `json:"term"`
	Pending *pending         `json:"pending,omitempty"`

	// Ended says that Lines were the whole input. The same name may then be given to another file: see isReplaced.
	Ended bool   `json:"ended,omitempty"`
	Head  uint64 `json:"head,omitempty"`  // the digest of the first headLines, or of all Lines if they are fewer
	Stamp string `json:"stamp,omitempty"` // of the first file, when the load ended
	// Others are loads of the file that have ended, each into another stream, the newest first.
	Others []*mark `json:"others,omitempty"`
}

// run is a sequence of lines in consecutive entries of one term.
type run struct {
	Line  int64            `json:"line"`     // the first one, counted from 1
	Entry int64            `json:"entry_id"` // of that line
	Lines int64            `json:"lines"`
	Term  replication.Term `json:"term"`
}

func (r run) lastEntry() int64 { return r.Entry + r.Lines - 1 }

func (r run) span() appender.Span {
	return appender.Span{First: r.Entry, Last: r.lastEntry(), Term: r.Term}
}

// pending is the batch after Lines, if it may or may not be in the stream. Its entries would follow Entry.
type pending struct {
	run
	Digest  uint64          `json:"digest"`            // of the input up to the end of the batch
	Writer  appender.Writer `json:"writer,omitempty"`  // of a shared stream
	Columns uint64          `json:"columns,omitempty"` // as in mark
}

// legacy reports whether release 0.2 wrote the mark. It recorded no id of the stream, no terms, no runs and no
// pending batch: any number of the entries after Entry may be lines of the load.
func (m *mark) legacy() bool { return m.Term == 0 }

// unbegun reports whether the mark only says where a run was to begin. That run has not reached its stream.
func (m *mark) unbegun() bool { return m.Created.IsZero() }

// reach returns the last line that the load may have appended.
func (m *mark) reach() int64 {
	if m.Pending != nil {
		return m.Lines + m.Pending.Lines
	}
	return m.Lines
}

// headLines is how many lines tell one input from another: up to the first that was appended, since a line that is left
// out may be a header. They have to fit into memory.
func (m *mark) headLines() int64 { return min(m.Skipped+1, 1000) }

// maxOthers limits mark.Others, for a file that is loaded into a new stream again and again.
const maxOthers = 100

// ended returns the loads in a file of marks that have ended. m may be nil.
func (m *mark) ended() []*mark {
	if m == nil {
		return nil
	}
	others := slices.Clone(m.Others[:min(len(m.Others), maxOthers)])
	if !m.Ended {
		return others
	}
	own := *m
	own.Others = nil
	return slices.Insert(others, 0, &own)
}

// find returns the load into the claimed stream from a file of marks, or nil. m may be nil.
func (m *mark) find(c claim) *mark {
	if m == nil || m.belongsTo(c) {
		return m
	}
	if i := slices.IndexFunc(m.Others, func(o *mark) bool { return o.belongsTo(c) }); i >= 0 {
		return m.Others[i]
	}
	return nil
}

// flagsToBegin returns the flags with which a run begins at a line, whatever this load has appended.
func (m *mark) flagsToBegin(line int64) string {
	if line <= m.reach() {
		return fmt.Sprintf("--restart --from-%s %d", m.unit(), line)
	}
	return fmt.Sprintf("--from-%s %d", m.unit(), line)
}

// unit is what the load counts, for messages.
func (m *mark) unit() string {
	if m.Rows {
		return "row"
	}
	return "line"
}

// appended returns how many lines the load has surely appended.
func (m *mark) appended() int64 { return m.Lines - m.Skipped }

// belongsTo reports whether the mark is of the claimed stream, which may have been renamed since.
func (m *mark) belongsTo(c claim) bool {
	return m.Created.Equal(c.Created) && (m.StreamID == c.ID || m.legacy() && m.Stream == c.Name)
}

// confirm records that the pending batch is in the stream.
func (m *mark) confirm() {
	p := m.Pending
	if n := len(m.Runs) - 1; n >= 0 && m.Runs[n].Term == p.Term && m.Runs[n].lastEntry()+1 == p.Entry {
		m.Runs[n].Lines += p.Lines
	} else {
		m.Runs = append(m.Runs, p.run)
	}
	m.Columns = p.Columns
	m.Lines, m.Digest, m.Entry, m.Pending = m.Lines+p.Lines, p.Digest, p.lastEntry(), nil
}
