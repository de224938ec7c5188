// Package usage shows who causes a node's load. It records the resources that each role has used on a node since the
// node's start, in total and by statement, for walle.roles, pg_stat_statements and the metrics. Nothing is stored on
// disk.
//
// Recording a statement allocates nothing, and takes only its own role's lock. What a role's streams take on disk
// is measured by package control/quota.
//
// Start at Role.Record in statement.go. cluster.go collects the figures of all nodes.
//
// To test it: go test ./monitor/usage
package usage

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog/rights"
)

// Ledger has the usage of all roles on one node. Any goroutine may call it.
type Ledger struct {
	kept     atomic.Int64 // the number of statements of all roles
	evicting sync.Mutex

	mu    sync.Mutex // guards what follows
	roles map[rights.OID]*Role
	info  Info
}

// Info says how complete the statistics of statements are.
type Info struct {
	Evictions int64
	Since     time.Time // the node's start, or the last reset of all statements
}

// NewLedger returns an empty ledger.
func NewLedger() *Ledger {
	return &Ledger{roles: make(map[rights.OID]*Role), info: Info{Since: time.Now()}}
}

// Role is the usage of one role. Any goroutine may call it.
type Role struct {
	OID rights.OID

	ledger                      *Ledger
	calls, time, appended, read atomic.Int64
	indexing                    atomic.Int64

	mu         sync.Mutex            // guards statements, and what they point to
	statements map[uint64]*Statement // by fingerprint; nil once the role is dropped
}

// Role returns the usage of a role.
func (l *Ledger) Role(oid rights.OID) *Role {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.roles[oid] == nil {
		l.roles[oid] = &Role{OID: oid, ledger: l, statements: make(map[uint64]*Statement)}
	}
	return l.roles[oid]
}

func (l *Ledger) allRoles() []*Role {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Values(l.roles))
}

// ForgetDropped forgets the roles that do not exist any more.
func (l *Ledger) ForgetDropped(now *rights.State) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for oid, r := range l.roles {
		if _, exists := now.ByOID(oid); !exists {
			delete(l.roles, oid)
			r.mu.Lock()
			l.kept.Add(-int64(len(r.statements)))
			r.statements = nil
			r.mu.Unlock()
		}
	}
}

// Info is for pg_stat_statements_info.
func (l *Ledger) Info() Info {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.info
}

// Ran adds a statement to the role's totals.
func (r *Role) Ran(took time.Duration) {
	r.calls.Add(1)
	r.time.Add(int64(took))
}

// Appended adds the data of a committed append.
func (r *Role) Appended(bytes int) { r.appended.Add(int64(bytes)) }

// Read adds the data of entries that were read.
func (r *Role) Read(bytes int) { r.read.Add(int64(bytes)) }

// Indexed adds time in which the node has built indexes of the role's streams.
func (r *Role) Indexed(took time.Duration) { r.indexing.Add(int64(took)) }

// Totals are a role's counters, which only rise. Nodes exchange them as JSON, so the fields must not be renamed.
type Totals struct {
	Calls                    int64
	Time                     time.Duration
	AppendedBytes, ReadBytes int64
	IndexTime                time.Duration
}

func (t Totals) plus(u Totals) Totals {
	return Totals{t.Calls + u.Calls, t.Time + u.Time, t.AppendedBytes + u.AppendedBytes, t.ReadBytes + u.ReadBytes, t.IndexTime + u.IndexTime}
}

// Totals returns the totals of the roles that have had a session or an index.
func (l *Ledger) Totals() map[rights.OID]Totals {
	all := make(map[rights.OID]Totals)
	for _, r := range l.allRoles() {
		all[r.OID] = Totals{r.calls.Load(), time.Duration(r.time.Load()), r.appended.Load(), r.read.Load(),
			time.Duration(r.indexing.Load())}
	}
	return all
}
