package socket

import "time"

// ExpectReceipt checks, after the duration within, whether sent data is reaching the other machine. It calls missed if the
// kernel is then retransmitting, and nothing has been acknowledged since the call of ExpectReceipt. TCP's acknowledgement
// is enough: the program on the other machine need not read the data. ExpectReceipt does nothing on a system that does not
// report acknowledgements.
func (c *Conn) ExpectReceipt(within time.Duration, missed func()) {
	before, known := c.Peer()
	if !known {
		return
	}
	time.AfterFunc(within, func() {
		if now, open := c.Peer(); open && now.Retransmitting && now.Acknowledged == before.Acknowledged {
			missed()
		}
	})
}
