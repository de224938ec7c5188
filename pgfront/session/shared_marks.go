package session

import (
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/sequencer"
)

// blockMarks tracks the keys that a transaction's trials have marked in a table's sequencer. A trial is a dry run, in
// which the sequencer checks rows for conflicts without appending them. A mark works like a short-lived row lock: it
// makes other transactions with the same key wait. Without BEGIN, there is a trial only if the batch reads its own
// rows. The zero value has no marks.
type blockMarks struct {
	service *sequencer.Service
	table   *state.Desc
	block   sequencer.Block
}

// forTrial returns Request.Block for a trial.
func (m *blockMarks) forTrial(s *Session, d *state.Desc) sequencer.Block {
	if m.block != 0 && m.table.ID != d.ID { // ON CONFLICT skipped all rows for the marked table, so the table can change
		m.end()
	}
	if service := s.node.cfg.Sequencer; m.block == 0 && d.Schema.IsTable() {
		*m = blockMarks{service, d, service.NewBlock()}
	}
	return m.block
}

// endWith makes the commit's request remove the marks.
func (m *blockMarks) endWith(req *sequencer.Request) {
	if m.block != 0 && m.table.ID == req.Stream {
		req.Block, req.EndsBlock, *m = m.block, true, blockMarks{}
	}
}

// end removes the marks, unless the request of a commit has taken them over.
func (m *blockMarks) end() {
	if m.block != 0 {
		m.service.EndBlock(m.table, m.block)
		*m = blockMarks{}
	}
}
