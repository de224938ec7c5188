package login

import (
	"sync"

	"github.com/walle-log/walle/pgfront/password"
)

// emptyPasswords recognizes verifiers of the empty password. No statement stores one, but release 0.11 did, and a
// restore of roles can bring one back. Such a verifier must admit no client.
//
// The test costs as much as hashing a password. So it runs only after a client has proven its password, and its
// results are cached.
type emptyPasswords struct {
	mu      sync.Mutex      // guards isEmpty
	isEmpty map[string]bool // by verifier
}

// cachedVerifiersMax bounds the cache, which starts anew when it is full.
const cachedVerifiersMax = 1024

// has reports whether a verifier is that of the empty password.
func (e *emptyPasswords) has(verifier string) bool {
	e.mu.Lock()
	isEmpty, isKnown := e.isEmpty[verifier]
	e.mu.Unlock()
	if isKnown {
		return isEmpty
	}
	isEmpty = password.IsEmpty(verifier)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.isEmpty == nil || len(e.isEmpty) >= cachedVerifiersMax {
		e.isEmpty = make(map[string]bool)
	}
	e.isEmpty[verifier] = isEmpty
	return isEmpty
}
