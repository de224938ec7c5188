// Package cut makes the pins of several streams show the same point in time. That consistent snapshot is called a
// cut. A pin (engine.Pin) is a snapshot of one stream, and an entry's date is its appended_at.
//
// Streams share no order, and their ends cannot be taken at the same instant:
//
//  1. A statement pins orders.
//  2. An order is appended, and then its payment.
//  3. The statement pins payments, and finds a payment without its order.
//
// So the statement asks for the ends a second time. If none has moved, all pins show an instant between the two
// questions, whatever the clocks say. Otherwise the streams are cut by appended_at. The entries of a group have the
// same time, so no group is cut in two. A cut guarantees the following:
//
//	C1  A cut that has an entry also has all that were acknowledged before that entry was dated, unless the clocks of their
//	    writers differ by more than the time between the two.
//	C2  It has every entry that was acknowledged before its first question.
//	C3  It has no trim without the appends before it, and no append without the trims before it. Only entries that a retention
//	    has expired may be gone early.
//	C4  Otherwise it fails. If the failure is only a doubt (doubt.go), a reader that accepts skew can use the pins.
//
// Timestamps cannot decide in three cases: a stream is dated ahead, the entries at the cut are closer together than
// the clocks agree, or their times cannot be read. A statement then looks for a moment in which only one stream
// changes (still.go), and tries again for some seconds (attempts.go).
//
// A transaction may read further streams later. Those streams show the present, as long as none of the earlier
// streams has changed. Once one has, the cut fixes a time (backdate.go), and takes each further stream back to that
// time (rewind.go).
//
// To test it: go test ./engine/cut
package cut
