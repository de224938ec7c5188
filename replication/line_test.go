package replication

import "testing"

// A line must keep the lowest tickets if there are too many, and free its memory and its timer when the claims are gone.
func TestLineIsBounded(t *testing.T) {
	r := NewReplica(1, 7, Configuration{Number: 1, Members: []NodeID{1}}, 0)
	var out Output
	for n := uint64(2 * lineMax); n > 0; n-- {
		probe := Probe{Ticket: Ticket{Number: n}}
		r.Step(0, Received{Envelope{Config: 1, From: 2, Claim: ClaimID{Node: 2, Nonce: n}, Msg: probe}}, &out)
	}
	want := LineStatus{Next: Ticket{Number: 1}, Last: 2 * lineMax, Length: lineMax}
	if got := r.status(0).Line; got != want {
		t.Errorf("the line is %+v, want %+v", got, want)
	}
	for r.Deadline() < Time(3*TicketGrace+standbyPause) {
		r.Step(r.Deadline(), Tick{}, &out)
	}
	if r.line.places != nil || r.line.deadline() != Never {
		t.Errorf("%d places are left", len(r.line.places))
	}
}
