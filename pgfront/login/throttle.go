package login

import (
	"errors"
	"hash/maphash"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// throttle slows down clients that guess passwords. After some failures, every client that tries the same role from the
// same address waits for a moment. The same happens to an address from which many roles are tried. For an address, each
// role counts once however often it fails: a team that retries an old password must not delay the others behind its
// proxy. Clients at other addresses do not wait, so guesses cannot lock a role out.
//
// A client waits before it is asked for its password, so a client with the right password waits too. A pause after a
// wrong password would be useless: a guesser need not wait for the answer. Many honest clients may share the address of
// a proxy. So the waits of clients overlap instead of adding up, as long as no more than maxRate clients arrive in a
// second.
type throttle struct {
	seed maphash.Seed

	mu sync.Mutex // guards what follows
	// recent has the latest failures, and older has the previous generation. When recent is full, it replaces older.
	recent, older map[origin]*failures
}

// origin is a role together with the address from which it was tried.
type origin struct {
	from netip.Prefix
	role string // "" for all roles
}

// failures records the failed logins of one origin.
type failures struct {
	free  int          // how many failures cause no delay
	count int          // wrong passwords for a role, or failed roles for an address
	roles []failedRole // for an address, the roles that failed last, oldest first
	last  time.Time
	next  time.Time // the earliest time at which the next client may be asked for its password
}

// failedRole is the last wrong password of one role at an address.
type failedRole struct {
	name uint64 // a hash of the role's name, which takes less memory than the name
	at   time.Time
}

const (
	maxOrigins     = 5_000            // the limit for each of the two maps
	forgetAfter    = time.Minute      // failures are forgotten after this long without another
	freeForRole    = 3                // how many failures of a role cause no delay
	freeForAddress = 10               // how many roles may fail at an address before the other roles there are delayed
	keptRoles      = 16               // enough to reach maxPause
	maxQueue       = 10 * time.Second // a client that would have to wait longer is refused
	maxRate        = 50               // how many clients of an origin are asked for their passwords each second
	// The pause starts at firstPause, and doubles with each further failure.
	firstPause = 100 * time.Millisecond
	maxPause   = 2 * time.Second
)

func newThrottle() *throttle {
	return &throttle{seed: maphash.MakeSeed(), recent: make(map[origin]*failures), older: make(map[origin]*failures)}
}

// originsOf returns the two origins of an attempt: the role at the address, and the address alone. IPv6 addresses are
// grouped by their first 64 bits, since a client usually controls that whole prefix.
func originsOf(addr net.Addr, role string) [2]origin {
	var from netip.Prefix
	if tcp, ok := addr.(*net.TCPAddr); ok {
		ip := tcp.AddrPort().Addr().Unmap().WithZone("")
		from = netip.PrefixFrom(ip, min(ip.BitLen(), 64)).Masked()
	}
	return [2]origin{{from, clipName(role)}, {from: from}}
}

// clipName limits the memory for a name from an unauthenticated client. A truncated name is still longer than any
// role's name, so it cannot match one.
func clipName(role string) string { return strings.Clone(role[:min(len(role), 64)]) }

// turn returns the time at which a client may try a password. ok is false if too many clients are already waiting.
func (t *throttle) turn(of [2]origin, now time.Time) (at time.Time, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at = now
	for _, o := range of {
		if f := t.find(o, now); f != nil && f.pause() > 0 {
			at = latest(at, now.Add(f.pause()), f.next)
		}
	}
	if at.Sub(now) > maxQueue {
		return at, false
	}
	for _, o := range of {
		if f := t.find(o, now); f != nil && f.pause() > 0 {
			f.next = at.Add(time.Second / maxRate)
		}
	}
	return at, true
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

func (f *failures) pause() time.Duration {
	if f.count <= f.free {
		return 0
	}
	return min(maxPause, firstPause<<min(f.count-f.free-1, 10))
}

// find returns the recent failures of an origin, or nil if there are none.
func (t *throttle) find(o origin, now time.Time) *failures {
	f := t.recent[o]
	if f == nil {
		f = t.older[o]
	}
	if f != nil && now.Sub(f.last) > forgetAfter {
		return nil
	}
	return f
}

// failed notes a wrong password.
func (t *throttle) failed(of [2]origin, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, o := range of {
		f := t.find(o, now)
		if f == nil {
			f = &failures{free: [2]int{freeForRole, freeForAddress}[i]}
		}
		if i == 0 {
			f.count++
		} else {
			f.countRole(failedRole{maphash.String(t.seed, of[0].role), now})
		}
		f.last = now
		if len(t.recent) >= maxOrigins {
			t.recent, t.older = make(map[origin]*failures), t.recent
		}
		t.recent[o] = f
	}
}

// countRole notes a failure at an address, and forgets the roles that have not failed for a while.
func (f *failures) countRole(role failedRole) {
	f.roles = slices.DeleteFunc(f.roles, func(r failedRole) bool {
		return r.name == role.name || role.at.Sub(r.at) > forgetAfter
	})
	if len(f.roles) == keptRoles {
		f.roles = slices.Delete(f.roles, 0, 1)
	}
	f.roles = append(f.roles, role)
	f.count = len(f.roles)
}

// succeeded forgets the failures of a role at an address, after a successful login. The failures of the address itself
// are kept, because otherwise the owner of one role could guess at other roles without delays.
func (t *throttle) succeeded(of [2]origin) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.recent, of[0])
	delete(t.older, of[0])
}

// ErrThrottled refuses a client that would have to wait too long for its turn.
var ErrThrottled = &pgerror.Error{Code: pgerrcode.TooManyConnections, Message: "too many failed attempts to log in",
	Detail: "Clients at this address have given wrong passwords, and others wait to be asked for theirs.",
	Hint:   "Try again in a minute."}

// awaitTurn delays a client if there have been recent failures from its origin.
func (p *Pending) awaitTurn(of [2]origin) error {
	now := time.Now()
	at, ok := p.auth.throttle.turn(of, now)
	switch {
	case !ok || at.After(p.deadline):
		return ErrThrottled
	case at == now:
		return nil
	}
	// A delayed client is a pending login. Limit their number, so that one role's clients cannot take all pending
	// places.
	defer p.auth.throttled.Add(-1)
	if p.auth.throttled.Add(1) > int64(max(1, (p.auth.cfg.MaxConnections-p.auth.cfg.Reserved)/4)) {
		return ErrThrottled
	}
	if err := p.readUntil(at); err != nil {
		return err
	}
	switch err := p.reader.Fill(); { // notices when the client goes
	case err == nil:
		return pgerror.Protocol("received a message before authentication has begun")
	case !errors.Is(err, os.ErrDeadlineExceeded):
		return err
	}
	return nil
}
