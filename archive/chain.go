package archive

import (
	"math/bits"

	"github.com/walle-log/walle/replication"
)

// chainBefore computes the chain of the entry before e from e alone, so it works even if that earlier entry is
// lost.
//
// Chain.Next is XXH64 of two words: the earlier chain, and the entry's sum. Each step of that hash is a bijection, so
// the hash can be run backwards when the second word is known. An object or a backup has to record the chain that
// precedes its first entry. Without chainBefore, that chain would be unknown for the first intact entry after a damaged
// range, and the entry would have to be abandoned too.
func chainBefore(e *replication.Entry) replication.Chain {
	h := uint64(e.Chain)
	h = divide(h^h>>32, prime3)
	h = divide(h^h>>29^h>>58, prime2)
	h ^= h >> 33
	h = unmerge(h) ^ bits.RotateLeft64(uint64(e.Sum)*prime2, 31)*prime1
	h = unmerge(h) ^ (prime5 + 16)
	return replication.Chain(divide(bits.RotateLeft64(divide(h, prime1), -31), prime2))
}

// The constants of XXH64.
const (
	prime1 = 0x9e3779b185ebca87
	prime2 = 0xc2b2ae3d27d4eb4f
	prime3 = 0x165667b19e3779f9
	prime4 = 0x85ebca77c2b2ae63
	prime5 = 0x27d4eb2f165667c5
)

// unmerge undoes the step that follows each word.
func unmerge(h uint64) uint64 { return bits.RotateLeft64(divide(h-prime4, prime1), -27) }

// divide undoes a multiplication modulo 2^64. Each of Newton's steps doubles the correct bits of the inverse.
func divide(product, odd uint64) uint64 {
	inverse := odd
	for range 5 {
		inverse *= 2 - odd*inverse
	}
	return product * inverse
}
