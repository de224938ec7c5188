package sim

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/cespare/xxhash/v2"
)

// chance returns a source of random numbers for one purpose. The numbers depend on the
// seed and the purpose, not on which goroutine asks first.
func (w *world) chance(purpose ...uint64) *rand.Rand {
	sum := uint64(0x9e3779b97f4a7c15)
	for _, p := range purpose {
		sum = (sum ^ p) * 0xff51afd7ed558ccd
		sum ^= sum >> 32
	}
	return rand.New(rand.NewPCG(w.options.Seed, sum))
}

// sumOf turns a text into an argument of chance.
func sumOf(text string) uint64 { return xxhash.Sum64String(text) }

// These constants name the purposes for chance. Its other arguments tell apart several sources with one purpose.
const (
	forWeights = iota + 1
	forHosts
	forFrames
	forSyncs
	forNonces
	forClients
	forAnswers
	forFaults
	forHealing
	forJoining
	forTokens
	forKeys
	forShared
	forConsumers
	forDamage
	forWorkers
	forArchive
	forRequests
	forSites
	forBandwidth
	forMinority
	forFreshness
	forPurges
	forOffsets
	forAge
	forCaretakers
	forRegions
	forDrafts
)

// between returns a random duration in the range low..high.
func between(r *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(r.Int64N(int64(high-low)+1))
}

// about returns a random duration from an exponential distribution with the given mean.
func about(r *rand.Rand, mean time.Duration) time.Duration {
	return time.Duration(r.ExpFloat64() * float64(mean))
}

// scaled returns a time from low to high, evenly distributed on a logarithmic scale.
func scaled(r *rand.Rand, low, high time.Duration) time.Duration {
	return time.Duration(float64(low) * math.Pow(float64(high)/float64(low), r.Float64()))
}
