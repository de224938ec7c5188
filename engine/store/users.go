package store

import "sync"

// users counts the calls and scanners that use the store, so that Close can wait for them.
type users struct {
	mu     sync.Mutex // guards all below
	count  int
	closed bool
	idle   chan struct{} // made by close, closed by the last to leave
}

func (u *users) enter() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed {
		return ErrClosed
	}
	u.count++
	return nil
}

func (u *users) leave() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.count--
	if u.closed && u.count == 0 {
		close(u.idle)
	}
}

// closing reports whether close has been called.
func (u *users) closing() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.closed
}

// close refuses new users, and returns when the last one has left.
func (u *users) close() error {
	u.mu.Lock()
	if u.closed {
		u.mu.Unlock()
		return ErrClosed
	}
	u.closed = true
	u.idle = make(chan struct{})
	if u.count == 0 {
		close(u.idle)
	}
	u.mu.Unlock()
	<-u.idle
	return nil
}
