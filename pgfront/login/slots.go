package login

import (
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/query/pgerror"
)

// slots limits the number of connections, including those that have sent nothing yet. Each connection takes a file
// descriptor, and the store needs file descriptors too.
type slots struct {
	max      int
	reserved int // how many of the slots are kept for operators
	// overflow holds the connections without a slot. Their startup message is read only in order to refuse them with
	// a reason, give them a reserved slot, or serve a Request.
	overflow chan struct{}

	mu   sync.Mutex // guards used
	used int
}

const (
	// operator is a user name that may use the reserved slots, even if no such role exists.
	operator    = "postgres"
	maxOverflow = 64
	// shortTimeout is the time for each step of a login if the connection is in the overflow, or if the limit of
	// pending logins is reached.
	shortTimeout = 2 * time.Second
)

func newSlots(max, reserved int) *slots {
	return &slots{max: max, reserved: reserved, overflow: make(chan struct{}, maxOverflow)}
}

// tryAcquire takes a slot if one is free.
func (s *slots) tryAcquire(mayUseReserved bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.used >= s.max || s.used >= s.max-s.reserved && !mayUseReserved {
		return false
	}
	s.used++
	return true
}

func (s *slots) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used--
}

// takeOrOverflow takes a slot, or else waits for a place in the overflow.
func (s *slots) takeOrOverflow() (hasSlot bool) {
	if s.tryAcquire(false) {
		return true
	}
	s.overflow <- struct{}{}
	return false
}

func (s *slots) leaveOverflow() { <-s.overflow }

func (s *slots) errFull() error {
	detail := fmt.Sprintf("This node takes %d connections (max_connections)", s.max)
	if s.reserved > 0 {
		detail += fmt.Sprintf(", of which %d are reserved for superusers and the user \"%s\"", s.reserved, operator)
	}
	return &pgerror.Error{Code: pgerrcode.TooManyConnections, Message: "sorry, too many clients already",
		Detail: detail + ".",
		Hint:   "Close connections that are not used, use a pool, or start the node with a larger --max-connections."}
}

// ensureSlot gives a slot to a connection in the overflow, now that its user is known.
func (p *Pending) ensureSlot(user string) error {
	if p.hasSlot {
		return nil
	}
	slots := p.auth.slots
	if p.hasSlot = slots.tryAcquire(p.auth.mayUseReserved(user)); !p.hasSlot {
		return slots.errFull()
	}
	slots.leaveOverflow()
	return nil
}

// mayUseReserved reports whether a user may have a reserved slot.
func (a *Authenticator) mayUseReserved(user string) bool {
	role, ok := a.cfg.Catalog.Roles().ByName(user)
	return user == operator || ok && role.Has(rights.Superuser)
}

// pendingLimit keeps pending logins to half of the slots. Anybody who reaches the port can open many connections and
// send nothing, or half of a handshake. The limit is nil on a node without certificates, which trusts its network.
type pendingLimit chan struct{}

func newPendingLimit(slots int) pendingLimit { return make(pendingLimit, max(1, slots/2)) }

func (l pendingLimit) enter() {
	if l != nil {
		l <- struct{}{}
	}
}

func (l pendingLimit) leave() {
	if l != nil {
		<-l
	}
}

// patience returns how long a client may take for the next step of its login. The time shrinks as more logins are
// pending.
func (l pendingLimit) patience(most time.Duration) time.Duration {
	if pending := len(l); pending > 0 {
		return min(most, shortTimeout*time.Duration(cap(l))/time.Duration(pending))
	}
	return most
}
