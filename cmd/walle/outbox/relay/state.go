package relay

// A Mark identifies an entry. The id alone is not enough, because a restore or a recovery issues ids again. The
// entry's values cannot be used, because they change when a column is dropped or erased. The zero Mark is the
// beginning of a stream.
type Mark struct {
	Entry int64 `json:"entry_id"`
	Term  int64 `json:"term"`        // 0 if the entry is trimmed
	Time  int64 `json:"appended_at"` // in microseconds; of the trimmed entries, only the last one has it
}

// is reports whether two marks are of the same entry.
func (m Mark) is(other Mark) bool {
	sameTerm := m.Term == other.Term || m.Term == 0 || other.Term == 0
	return m.Entry == other.Entry && m.Time == other.Time && sameTerm
}

// State is what PostgreSQL knows about the stream. It is stored as JSON, so later releases have to read these names.
type State struct {
	Stream string `json:"stream_id"` // as in Claim; empty until the table is paired with a stream
	Name   string `json:"stream"`    // for messages
	Term   int64  `json:"term"`      // the term of the relay that wrote the state
	After  Mark   `json:"after"`     // the entry before the stored batch
	End    Mark   `json:"end"`       // the last entry of that batch; equal to After if there is none
}

// A Batch is rows of the table, in order.
type Batch struct {
	Columns []string
	Rows    []byte // in a form that Table and Stream agree on; empty if there are none
}

// Claim is what a relay has learned by claiming the stream.
type Claim struct {
	Stream string // identifies the stream, even across clusters
	Name   string
	Term   int64
	Tail   Mark
}

// A Conflict means that the stream is not what the state expects: one side has lost commits, the stream was replaced, or
// it has another writer.
type Conflict struct {
	State State
	Claim Claim

	HasAfter, HasEnd bool // whether the stream has these marks of State
}

func (*Conflict) Error() string { return "the stream does not match the state in PostgreSQL" }
