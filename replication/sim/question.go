package sim

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// question is a reader that asks a majority how far the log goes. It must see every entry that
// was acknowledged before it asked.
type question struct {
	claim   replication.ClaimID
	config  replication.Configuration
	acked   replication.EntryID // acknowledged when it asked
	flush   replication.EntryID // the highest answer
	answers []replication.NodeID
}

// questionsMax is how many questions are remembered.
const questionsMax = 4

// ask probes all members from h.
func (w *world) ask(h *host) {
	w.nonce++
	q := question{claim: replication.ClaimID{Node: h.id, Nonce: w.nonce}, config: h.known, acked: w.ledger.acked}
	if len(w.questions) == questionsMax {
		w.questions = w.questions[1:]
	}
	w.questions = append(w.questions, q)
	for _, m := range h.known.Nodes() {
		w.send(h, replication.Envelope{Stream: stream, Config: h.known.Number, From: h.id, To: m, Claim: q.claim, Msg: replication.Probe{}})
	}
}

// askTrim asks all members to drop a prefix, without being the writer.
func (w *world) askTrim(h *host) {
	w.askTrimTo(h, replication.EntryID(w.rand.Uint64N(uint64(w.ledger.frontier())+2))+1)
}

// askTrimTo sends a request from h to all members to drop the entries below the entry id first.
func (w *world) askTrimTo(h *host, first replication.EntryID) {
	w.nonce++
	claim := replication.ClaimID{Node: h.id, Nonce: w.nonce}
	w.ledger.trims = max(w.ledger.trims, first-1)
	for _, m := range h.known.Nodes() {
		w.send(h, replication.Envelope{Stream: stream, Config: h.known.Number, From: h.id, To: m, Claim: claim, Msg: replication.Trim{First: first}})
	}
}

// answer handles a Status that answers one of the questions. It returns false if env answers none of them.
func (w *world) answer(env replication.Envelope) bool {
	status, ok := env.Msg.(replication.Status)
	for i := range w.questions {
		q := &w.questions[i]
		if !ok || q.claim != env.Claim {
			continue
		}
		if env.Config < q.config.Recovered { // a void replica; the engine leaves it out, too
			return true
		}
		if slices.Contains(q.answers, env.From) {
			return true
		}
		q.answers = append(q.answers, env.From)
		q.flush = max(q.flush, status.Flush)
		if q.config.Majority(func(n replication.NodeID) bool { return slices.Contains(q.answers, n) }) {
			w.covered(pathQuorumRead)
			if q.flush < q.acked {
				w.fail(CheckRead, "a majority's logs reach %d; %d was acknowledged before it was asked", q.flush, q.acked)
			}
		}
		return true
	}
	return w.mover.answer(env)
}
