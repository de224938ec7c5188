package memory

import "sync/atomic"

// Spare holds a value that its session can recreate, such as a plan. The node drops the value when memory is short,
// whatever the session is doing, so a spare never makes a statement fail. The zero Spare is empty. Only its session
// may call it.
type Spare[T any] struct {
	value   atomic.Pointer[T]
	account *Account
}

// droppable is any Spare.
type droppable interface{ drop() }

func (s *Spare[T]) drop() { s.value.Store(nil) }

// Get returns the value, or nil if it has been dropped.
func (s *Spare[T]) Get() *T { return s.value.Load() }

// Keep replaces the value with one of the given size. If the role is over its quota, and the session's other spares
// exceed the constant allowance, Keep drops them.
func (s *Spare[T]) Keep(a *Account, value *T, bytes int64) {
	s.Release()
	if quota := a.role.quota().Bytes; quota >= 0 && a.role.Used() > quota && a.spared.Load() > allowance {
		a.dropSpares()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	s.account, a.spares[s] = a, bytes
	s.value.Store(value)
	a.noteSpare(bytes)
}

// Release drops the value.
func (s *Spare[T]) Release() {
	if a := s.account; a != nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.dropLocked(s)
	}
}

func (a *Account) noteSpare(bytes int64) {
	a.note(bytes)
	a.spared.Add(bytes)
	a.role.node.spared.Add(bytes)
}

func (a *Account) dropLocked(s droppable) {
	s.drop()
	a.noteSpare(-a.spares[s])
	delete(a.spares, s)
}

func (a *Account) dropSpares() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for s := range a.spares {
		a.dropLocked(s)
	}
}

// hasSpares reports whether the node's spares are large enough that dropping them is worth the cost of recreating
// them.
func (l *Limit) hasSpares() bool { return l.spared.Load() > l.margin() }

func (l *Limit) dropSpares() {
	for a := range l.accounts.Range {
		a.(*Account).dropSpares()
	}
}
