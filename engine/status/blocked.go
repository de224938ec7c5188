package status

import (
	"maps"
	"sync"

	"github.com/walle-log/walle/replication"
)

// Blocked lists the streams for which this node cannot create its replica, because an earlier copy has to be saved
// first. The zero value is an empty list. Any goroutine may use it.
type Blocked struct {
	mu     sync.Mutex // guards causes
	causes map[replication.StreamID]string
}

// Set records why a replica is blocked, or that it no longer is if err is nil.
func (b *Blocked) Set(id replication.StreamID, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		delete(b.causes, id)
		return
	}
	if b.causes == nil {
		b.causes = make(map[replication.StreamID]string)
	}
	b.causes[id] = err.Error()
}

// List returns the cause for each blocked replica.
func (b *Blocked) List() map[replication.StreamID]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.causes)
}
