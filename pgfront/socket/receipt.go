package socket

import "time"

// ExpectReceipt calls the given function if, after the given time, the kernel is retransmitting data and the other
// machine has acknowledged nothing since this call. The program on that machine need not read the data. ExpectReceipt
// does nothing on a system that does not report acknowledgements.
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
