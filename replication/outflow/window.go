package outflow

import (
	"math"
	"time"

	"github.com/walle-log/walle/replication"
)

const (
	// idleWindow is the window of a short link that has been idle. It takes 50 ms at 10 Mbit/s.
	idleWindow = 64 << 10
	// idleRate, in bytes a second, enlarges the idle window in proportion to the round trip, since a long link needs
	// longer to open its window.
	idleRate = 1 << 20
	// queueDelay is how long bytes may wait in the link's buffers, beyond two round trips.
	queueDelay = 50 * time.Millisecond
	// turnsPerWindow is the number of turns into which the window is divided.
	turnsPerWindow = 4
	// maxTurn limits a turn on a fast link. The usual batch of a writer fits into one turn.
	maxTurn = 2 << 20
)

// window limits the bytes that are sent and not yet confirmed. Each confirmed byte adds credit to the window, and the
// credit decays within the allowed delay (queueDelay and two round trips). So the window grows with each round trip
// until the link's buffers delay the confirmations by that much, and it shrinks when the link becomes slower or idle.
type window struct {
	roundTrip time.Duration // of the idle link

	sent      int64      // all bytes sent so far
	confirmed int64      // the part that has arrived
	asked     question   // the last frame that asked for a confirmation
	questions []question // not yet answered, oldest first

	credit   float64 // recently confirmed bytes, as of creditAt
	creditAt replication.Time
}

// question is a frame that asked for a confirmation.
type question struct {
	at   replication.Time
	sent int64
}

func (w *window) creditLeft(now replication.Time) float64 {
	if w.credit == 0 {
		return 0
	}
	return w.credit * math.Exp(-float64(now-w.creditAt)/float64(queueDelay+2*w.roundTrip))
}

// turn returns how many bytes a flow may send in one turn; 0 while the window is full.
func (w *window) turn(now replication.Time) int {
	size := int64(idleWindow + idleRate*w.roundTrip.Seconds() + w.creditLeft(now))
	if w.sent-w.confirmed >= size {
		return 0
	}
	return int(min(size/turnsPerWindow, maxTurn))
}

// uncut returns the size up to which a message is sent whole, since cutting it costs the receiver a copy. The result
// is what the link has recently carried within the allowed delay.
func (w *window) uncut(now replication.Time) int { return int(min(w.creditLeft(now), maxTurn)) }

// send counts a frame, and returns its Frame.Ask. Small frames ask for no confirmation. A frame asks once enough bytes
// have been sent since the last request. That happens before those bytes can fill the window of an idle link, so the
// window cannot close with no confirmation to come.
func (w *window) send(now replication.Time, bytes, turn int) (ask replication.Time) {
	w.sent += int64(bytes)
	if bytes == 0 || w.sent-w.asked.sent < int64(min(turn, idleWindow-idleWindow/turnsPerWindow)) {
		return 0
	}
	w.asked = question{max(now, w.asked.at+1), w.sent} // keep the times distinct, even with a coarse clock
	w.questions = append(w.questions, w.asked)
	return w.asked.at
}

// confirm handles the news that the frames up to time sentAt have arrived.
func (w *window) confirm(now, sentAt replication.Time) {
	before := w.confirmed
	for len(w.questions) > 0 && w.questions[0].at <= sentAt {
		w.confirmed, w.questions = w.questions[0].sent, w.questions[1:]
	}
	w.credit, w.creditAt = w.creditLeft(now)+float64(w.confirmed-before), now
}
