package explore

import (
	"reflect"
	"slices"

	"github.com/walle-log/walle/replication"
)

// A replica numbers its writes and reads. For the protocol, it matters which of them are done, but not how many there
// have been. If these numbers were part of the state, each repetition of a request would make a new state, without end.
// So after each step, explore renumbers the writes, with 0 for the synced ones. It also resets the number of the reads,
// which are all done. The renumbering finds the fields by name, with reflection. If a Replica has counters that are not
// listed below, nothing is renumbered.

// counters names all fields of a Replica that are plain numbers: the numbers of writes, reads and tickets, and the
// nonces of claims. When all reads are done, only the number of the last read is still stored.
var counters = []string{
	"backfill.ref", "fetches.ref", "lastRef", "lastSeq",
	"line.called.Nonce", "line.last", "line.places.claim.Nonce", "line.places.ticket.Nonce", "line.places.ticket.Number",
	"marks.ref", "pending.seq", "promisedSeq", "state.Claim.Nonce", "synced", "trim.seq",
}

// countersKnown reports whether the variable counters lists exactly the counters that a Replica has.
func countersKnown() bool {
	found := countersOf(reflect.TypeFor[replication.Replica](), "")
	slices.Sort(found)
	return slices.Equal(found, counters)
}

// countersOf lists the fields of type uint64 in t.
func countersOf(t reflect.Type, name string) (found []string) {
	switch t.Kind() {
	case reflect.Uint64:
		if t == reflect.TypeFor[uint64]() {
			return []string{name}
		}
	case reflect.Slice, reflect.Array, reflect.Pointer:
		return countersOf(t.Elem(), name)
	case reflect.Struct:
		if t == envelopeType {
			return nil
		}
		for i := range t.NumField() {
			f := t.Field(i)
			inner := f.Name
			if name != "" {
				inner = name + "." + f.Name
			}
			found = append(found, countersOf(f.Type, inner)...)
		}
	}
	return found
}

// renumber numbers n's writes and reads again.
func (n *node) renumber() {
	r := reflect.ValueOf(n.replica).Elem()
	synced := r.FieldByName("synced").Uint()
	lower := func(v reflect.Value) {
		v = open(v)
		v.SetUint(v.Uint() - min(v.Uint(), synced))
	}
	pending := r.FieldByName("pending")
	for i := range pending.Len() {
		lower(pending.Index(i).FieldByName("seq"))
	}
	lower(r.FieldByName("lastSeq"))
	lower(r.FieldByName("promisedSeq"))
	lower(r.FieldByName("trim").FieldByName("seq"))
	lower(r.FieldByName("synced"))
	open(r.FieldByName("lastRef")).SetUint(0)
	for i := range n.pending {
		n.pending[i].Seq -= synced
	}
}

// forgetRewinds clears the fields that a writer needs only to handle replication.Underway, a transport's report that
// entries are still in transit. No scope sends that message. A repeated refusal would otherwise make a new state each
// time.
func (c *claim) forgetRewinds() {
	peers := reflect.ValueOf(c.writer).Elem().FieldByName("peers")
	for i := range peers.Len() {
		open(peers.Index(i).FieldByName("rewinds")).SetZero()
		open(peers.Index(i).FieldByName("sentAt")).SetZero()
	}
}
