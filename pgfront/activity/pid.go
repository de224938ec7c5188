package activity

import (
	"hash/crc32"
	"math/rand/v2"
)

// A process number tells where to look for its session:
//
//	0 | 11 bits: a hash of the node's name, not 0 | 20 bits: a counter
//
// The counter starts at random. So two nodes with the same hash, or one node before and after a restart, hardly ever
// use the same number.
const (
	counterBits = 20
	counterMask = 1<<counterBits - 1
	prefixes    = 1<<11 - 1
)

func prefixOf(node string) int32 { return int32(crc32.ChecksumIEEE([]byte(node))%prefixes + 1) }

// mayHave reports whether a process number could belong to the named node.
func mayHave(node string, pid int32) bool { return pid>>counterBits == prefixOf(node) }

// AnyPID returns a random process number of the node, from which it starts counting.
func AnyPID(node string) int32 { return prefixOf(node)<<counterBits | rand.Int32N(counterMask+1) }

// NextPID returns the process number that a node gives out after pid.
func NextPID(pid int32) int32 { return pid&^counterMask | (pid&counterMask+1)&counterMask }
