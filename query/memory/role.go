package memory

import (
	"sync/atomic"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query/pgerror"
)

// Role counts what all sessions of one role keep on a node. The count is an estimate, and serves two rules:
//
//   - It must not exceed the role's quota, if an operator has set one.
//   - The last quarter of the node's Limit is a reserve, which a role that keeps much cannot use. That rule goes by the
//     real heap, so it holds even where the estimate is several times too low.
//
// Any goroutine may call it.
type Role struct {
	node  *Limit
	quota func() Quota
	used  atomic.Int64
	noted atomic.Int64 // in addition to used, and outside the quota: see Account.note

	working int64 // bytes of its workspaces; lender.mu guards it
}

// Quota is what a role may keep.
type Quota struct {
	Role      string // its name
	Bytes     int64  // less than 0: no quota
	Superuser bool   // it may use the reserve
}

// NewRole begins to count the memory of a role. The function quota returns the role's current quota.
func (l *Limit) NewRole(quota func() Quota) *Role { return &Role{node: l, quota: quota} }

// Used is how many bytes are counted for the role.
func (r *Role) Used() int64 { return r.used.Load() + r.noted.Load() }

func (r *Role) add(bytes int64) {
	r.used.Add(bytes)
	r.node.counted.Add(bytes)
}

// keepsMuch reports whether the role holds a large share of the counted memory.
func (r *Role) keepsMuch() bool {
	used := r.Used()
	return used > r.node.little() && used > r.node.counted.Load()/4
}

// needsReserve reports whether allocating the given bytes would reach into the reserve, although this role may not use
// the reserve.
func (r *Role) needsReserve(bytes int64) bool {
	return r.lacksReserve() && !r.node.Fits(bytes+r.node.quarter())
}

func (r *Role) lacksReserve() bool { return r.keepsMuch() && !r.quota().Superuser }

// makeRoom is Limit.makeRoom for this role.
func (r *Role) makeRoom(wanted int64) {
	if r.lacksReserve() {
		wanted += r.node.quarter()
	}
	r.node.makeRoom(wanted)
}

// Fits is Limit.Fits for this role.
func (r *Role) Fits(bytes int64) bool { return !r.needsReserve(bytes) && r.node.Fits(bytes) }

// Crowded reports whether memory is so short that the role should keep only what it must, including memory that is not
// counted.
func (r *Role) Crowded() bool {
	if r.quota().Superuser {
		return !r.node.Fits(0)
	}
	return !r.node.Fits(r.node.quarter())
}

// ShouldYield reports whether the role should free the memory that it can do without. There are two reasons.
//
// The role may have used a quarter of its quota, and its other statements need the rest.
//
// Or the node may be above half of its limit, and the role keeps enough to make a difference. This test includes the
// memory that the sockets of all clients could still take, because the role's memory cannot be taken back once its
// client pauses.
func (r *Role) ShouldYield() bool {
	if quota := r.quota().Bytes; quota >= 0 && r.used.Load() > quota/4 {
		return true
	}
	return r.Used() > r.node.little() && r.node.held()+r.node.unfilledSockets() > r.node.half()
}

// Check is Limit.Check for this role.
func (r *Role) Check() error {
	r.makeRoom(0)
	if r.needsReserve(0) {
		return r.refusal()
	}
	return r.node.Check()
}

// checkOverdraft returns an error if the node is beyond its limit by more than the margin.
func (r *Role) checkOverdraft() error {
	if r.node.checkOverdraft(0) == nil {
		return nil
	}
	return r.refusal()
}

// refusal returns the error for a role that may not use the reserve. This refusal does not permit an early garbage
// collection. Otherwise a role that keeps retrying would make the node collect garbage all the time.
func (r *Role) refusal() error {
	return pgerror.Newf(pgerrcode.OutOfMemory, "out of memory").
		WithDetail("Role \"%s\" keeps about %d bytes on this node, and the rest of the memory is reserved for other roles.",
			r.quota().Role, r.Used()).
		WithHint("%s Or start the node with a larger --query-memory.", hintFree)
}

const hintFree = "Close cursors, deallocate prepared statements, or wait for the role's other queries."

// withinQuota calls the function count, which must fail if it would exceed the quota. After a failure, withinQuota
// spills the role's idle statements and retries.
func (r *Role) withinQuota(count func() error) error {
	for count() != nil {
		if !r.node.idle.spill(r, 1) {
			return count() // another session may have spilled the last idle statement
		}
	}
	return nil
}

// take adds bytes to the role's count if the quota has room for those bytes, and for the parameter spare in addition.
func (r *Role) take(bytes, spare int64) error {
	r.add(bytes) // add before checking, so that two sessions cannot take the same room
	q := r.quota()
	if q.Bytes < 0 || r.used.Load()+spare <= q.Bytes {
		return nil
	}
	r.add(-bytes)
	return pgerror.Newf(pgerrcode.OutOfMemory, "out of memory").
		WithDetail("Role \"%s\" would exceed its query_memory (%d bytes) on this node.", q.Role, q.Bytes).
		WithHint("%s A superuser can raise the quota with ALTER ROLE %s SET query_memory.", hintFree, quote.Name(q.Role))
}
