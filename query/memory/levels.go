package memory

// All rules compare the balance of the account with these levels.
//
//	0 ─────────────── half ──────────── Bytes-quarter ─────────── Bytes ──── Bytes+margin
//	  all may keep         the node saves              the reserve       only small sessions
//	  work_mem                                         for small roles   may keep more

// half is the balance from which the node saves memory.
func (l *Limit) half() int64 { return l.Bytes / 2 }

// quarter is the reserve for roles that keep little.
func (l *Limit) quarter() int64 { return l.Bytes / 4 }

// margin is the least amount of memory that is worth a costly step: collecting garbage early, dropping plans, or ending
// readers. It is also how far small sessions may overdraw the account.
func (l *Limit) margin() int64 { return l.Bytes / 16 }

// little is how much a role may keep without ever counting as the cause of a shortage.
func (l *Limit) little() int64 { return max(allowance, l.Bytes/64) }
