package load

import (
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/cmd/walle/internal/appender"
	"github.com/walle-log/walle/replication"
)

// mark is the progress of a load, as it is stored in a file next to the input. For example, a mark may say that lines
// 1 to 5000 are entries 101 to 5100 of term 7, and that the next 2000 lines are pending.
//
// A count of lines alone would not be enough to resume. The digest detects that the input has changed, and the terms
// detect that a recovery has dropped the entries. The pending batch lets the next run find out whether an unanswered
// commit succeeded.
type mark struct {
	Inputs   []string  `json:"inputs"` // for messages; Digest identifies the input
	Stream   string    `json:"stream"`
	StreamID int64     `json:"stream_id"`
	Created  time.Time `json:"created_at"`     // the stream's creation time, since other clusters have the same ids
	Rows     bool      `json:"rows,omitempty"` // the stream has columns, and what the load counts as lines are rows

	Lines   int64  `json:"lines"`             // how many lines at the start of the input are done
	Skipped int64  `json:"skipped,omitempty"` // how many of the first Lines were skipped by --from-line
	Digest  uint64 `json:"digest"`            // the digest of the first Lines lines
	Runs    []run  `json:"runs,omitempty"`    // where the lines are in the stream
	Columns uint64 `json:"columns,omitempty"` // the digest of the columns with which the last line was sent; see claim

	// Entry is the last entry of the stream that the load knows: one of its lines, or another writer's.
	Entry int64 `json:"entry_id"`
	// Term is the term of the last claim that found the lines in the stream.
	Term    replication.Term `json:"term"`
	Pending *pending         `json:"pending,omitempty"`

	// Ended says that Lines covered the whole input. Another file may later get the same name: see isReplaced.
	Ended bool `json:"ended,omitempty"`
	// The digest of the first headLines lines, or of all Lines if there are fewer.
	Head  uint64 `json:"head,omitempty"`
	Stamp string `json:"stamp,omitempty"` // the size and time of the first file when the load ended
	// Others are completed loads of the same file into other streams, newest first.
	Others []*mark `json:"others,omitempty"`
}

// run is a sequence of lines in consecutive entries of one term.
type run struct {
	Line  int64            `json:"line"`     // the first line, counted from 1
	Entry int64            `json:"entry_id"` // the entry of the first line
	Lines int64            `json:"lines"`
	Term  replication.Term `json:"term"`
}

func (r run) lastEntry() int64 { return r.Entry + r.Lines - 1 }

func (r run) span() appender.Span {
	return appender.Span{First: r.Entry, Last: r.lastEntry(), Term: r.Term}
}

// pending is the batch after mark.Lines whose commit has an unknown outcome. Its entries would follow mark.Entry.
type pending struct {
	run
	Digest  uint64          `json:"digest"`            // the digest of the input up to the end of the batch
	Writer  appender.Writer `json:"writer,omitempty"`  // of a shared stream
	Columns uint64          `json:"columns,omitempty"` // as in mark
}

// legacy reports whether release 0.2 wrote the mark. It recorded no id of the stream, no terms, no runs and no
// pending batch: any number of the entries after Entry may be lines of the load.
func (m *mark) legacy() bool { return m.Term == 0 }

// unbegun reports whether the mark only records the line at which a run was told to begin (see start.declare). That run
// ended before it could append.
func (m *mark) unbegun() bool { return m.Created.IsZero() }

// reach returns the last line that the load may have appended.
func (m *mark) reach() int64 {
	if m.Pending != nil {
		return m.Lines + m.Pending.Lines
	}
	return m.Lines
}

// headLines returns how many leading lines are compared to tell one input from another. These are the skipped lines and
// the first appended line. The skipped lines alone would not do, since they may be a header that all inputs share. The
// number is capped, because the lines have to fit into memory.
func (m *mark) headLines() int64 { return min(m.Skipped+1, 1000) }

// maxOthers limits mark.Others, for a file that is loaded into a new stream again and again.
const maxOthers = 100

// ended returns the completed loads that a mark file records. The receiver is the content of that file, and may be
// nil.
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

// find returns the mark of the load into the claimed stream, or nil if the mark file records no such load. The
// receiver is the content of that file, and may be nil.
func (m *mark) find(c claim) *mark {
	if m == nil || m.belongsTo(c) {
		return m
	}
	if i := slices.IndexFunc(m.Others, func(o *mark) bool { return o.belongsTo(c) }); i >= 0 {
		return m.Others[i]
	}
	return nil
}

// flagsToBegin returns the flags that make a run begin at the given line, whatever this load has appended.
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
