package usage

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/rights"
)

const (
	// maxStatements limits the statements of all roles on a node. With their texts they take at most 8 MiB.
	maxStatements = 5000
	// An eviction removes up to 1/evictedShare of a role's statements, and multiplies the weights of the others by
	// decay. It visits all statements of the role, so this share determines the amortized cost of a new statement
	// in a full ledger.
	evictedShare = 5
	decay        = 0.96
	// sampledWeights is how many weights an eviction sorts.
	sampledWeights = 200
)

// Form is a statement without its values. It is an sql.Statement.
type Form interface {
	Fingerprint() uint64
	Normalized() string
}

// Cost is what one or more calls of a statement have taken.
type Cost struct {
	Time                   time.Duration
	Rows, Errors           int64
	ReadBytes              int64
	Entries, AppendedBytes int64 // what the statement has handed to its transaction
}

// Add adds another cost to c.
func (c *Cost) Add(more Cost) {
	c.Time += more.Time
	c.Rows += more.Rows
	c.Errors += more.Errors
	c.ReadBytes += more.ReadBytes
	c.Entries += more.Entries
	c.AppendedBytes += more.AppendedBytes
}

// Statement sums up one role's calls of one Form. Nodes exchange it as JSON, so its fields must not be renamed.
type Statement struct {
	Role        rights.OID
	Fingerprint uint64
	Text        string
	Calls       int64
	Cost
	Min, Max      time.Duration
	Mean, Squares float64 // of the call times in ns, as in Welford's method

	weight   float64   // like Time, but each eviction reduces it
	outcomes *Outcomes // Ledger.Statements adds them to Cost
}

// Deviation is the standard deviation of the calls' times.
func (s *Statement) Deviation() time.Duration {
	return time.Duration(math.Sqrt(s.Squares / float64(s.Calls)))
}

func (s *Statement) addCall(c Cost) {
	s.Calls++
	s.Add(c)
	s.Min, s.Max = min(s.Min, c.Time), max(s.Max, c.Time)
	took, before := float64(c.Time), s.Mean
	s.Mean += (took - before) / float64(s.Calls)
	s.Squares += (took - before) * (took - s.Mean)
	s.weight += took
}

// Record adds a call of a statement. It returns the Outcomes in which to count the result of the call's append.
func (r *Role) Record(form Form, c Cost) *Outcomes {
	fingerprint := form.Fingerprint()
	if known := r.addCall(fingerprint, c, nil); known != nil {
		return known
	}
	r.ledger.makeRoom()
	fresh := &Statement{Role: r.OID, Fingerprint: fingerprint, Text: form.Normalized(), Min: c.Time, outcomes: new(Outcomes)}
	return r.addCall(fingerprint, c, fresh)
}

// addCall adds a call to the statement with the given fingerprint. If that statement is not known yet, addCall uses the
// parameter fresh in its place. It returns nil if the statement is not known and fresh is nil.
func (r *Role) addCall(fingerprint uint64, c Cost, fresh *Statement) *Outcomes {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.statements[fingerprint]
	if s == nil {
		if fresh == nil || r.statements == nil {
			return nil
		}
		s, r.statements[fingerprint] = fresh, fresh
		r.ledger.kept.Add(1)
	}
	s.addCall(c)
	return s.outcomes
}

// makeRoom evicts some statements if the ledger is full. It evicts from the role that has the most statements, so a
// role whose statements all differ displaces only its own statements.
func (l *Ledger) makeRoom() {
	l.evicting.Lock()
	defer l.evicting.Unlock()
	for l.kept.Load() >= maxStatements {
		roles := l.allRoles()
		if len(roles) == 0 { // the roles have just been dropped
			return
		}
		slices.MaxFunc(roles, func(a, b *Role) int { return cmp.Compare(a.count(), b.count()) }).evict()
		l.mu.Lock()
		l.info.Evictions++
		l.mu.Unlock()
	}
}

func (r *Role) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.statements)
}

// evict drops the statements that have taken the least time lately.
func (r *Role) evict() {
	r.mu.Lock()
	defer r.mu.Unlock()
	heaviest, left := r.evictedWeightLocked(), 1+len(r.statements)/evictedShare
	for _, s := range r.statements {
		if s.weight <= heaviest && left > 0 {
			r.removeLocked(s)
			left--
		}
		s.weight *= decay
	}
}

// evictedWeightLocked estimates the weight below which 1/evictedShare of the statements lie. It sorts only a
// sample, because a role that appends to more streams than the ledger has room for evicts many times a second, and
// its other sessions wait meanwhile.
func (r *Role) evictedWeightLocked() float64 {
	sample := make([]float64, 0, sampledWeights)
	for _, s := range r.statements { // in random order
		sample = append(sample, s.weight)
		if len(sample) == cap(sample) {
			break
		}
	}
	if len(sample) == 0 {
		return 0
	}
	slices.Sort(sample)
	return sample[len(sample)/evictedShare]
}

func (r *Role) removeLocked(s *Statement) {
	delete(r.statements, s.Fingerprint)
	r.ledger.kept.Add(-1)
}

// visit calls the given function for each statement, while it holds the lock of the statement's role.
func (l *Ledger) visit(do func(*Role, *Statement)) {
	for _, r := range l.allRoles() {
		r.mu.Lock()
		for _, s := range r.statements {
			do(r, s)
		}
		r.mu.Unlock()
	}
}

// Statements lists all statements, those with the most time first.
func (l *Ledger) Statements() []Statement {
	list := make([]Statement, 0, l.kept.Load())
	l.visit(func(_ *Role, s *Statement) {
		listed := *s
		listed.Add(s.outcomes.cost())
		list = append(list, listed)
	})
	slices.SortFunc(list, func(a, b Statement) int { return cmp.Compare(b.Time, a.Time) })
	return list
}

// Reset forgets the statements that have the given role and fingerprint. A role or fingerprint of 0 matches all
// statements. The totals of roles are not reset.
func (l *Ledger) Reset(role rights.OID, fingerprint uint64) {
	l.visit(func(r *Role, s *Statement) {
		if (role == 0 || role == s.Role) && (fingerprint == 0 || fingerprint == s.Fingerprint) {
			r.removeLocked(s)
		}
	})
	if role == 0 && fingerprint == 0 {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.info = Info{Since: time.Now()}
	}
}
