package memory

// All rules compare the balance, which is the node's measured memory, with these levels.
//
//	0 ─────────────── half ──────────── Bytes-quarter ─────────── Bytes ──── Bytes+margin
//	  all may keep         the node saves              the reserve       only small sessions
//	  work_mem                                         for small roles   may keep more

// half is the balance at which the node starts to save memory.
func (l *Limit) half() int64 { return l.Bytes / 2 }

// quarter is the size of the reserve, which only roles that keep little memory may use.
func (l *Limit) quarter() int64 { return l.Bytes / 4 }

// margin is the least amount of memory that is worth a costly step: collecting garbage early, dropping plans, or ending
// readers. It is also how far small sessions may push the balance beyond the limit.
func (l *Limit) margin() int64 { return l.Bytes / 16 }

// The method little returns how much a role may keep without ever counting as the cause of a shortage.
func (l *Limit) little() int64 { return max(allowance, l.Bytes/64) }

// unfilledSockets returns how much more memory the kernel would take if all clients sent large messages that have to
// wait. The node cannot refuse that memory, so the first messages of such a burst must leave room for it.
func (l *Limit) unfilledSockets() int64 {
	const receiveBuffer = 128 << 10 // Linux's default
	return max(0, l.sessions.Load()*receiveBuffer-l.sockets.Load())
}
