package socket

import "time"

// ExpectReceipt calls missed if the other end's machine acknowledges nothing within a time, although the system has had
// to repeat what was written since this call. The program there need not read it. It does nothing on a system that does
// not tell.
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
