// Package fuzztest runs a fuzz target on thousands of inputs that are the same in every run.
//
// A run of Go's fuzzer cannot be repeated, because its inputs depend on the clock. A commit that passed once may fail
// the next time, so CI does not run that fuzzer. The inputs here are variations of the target's seeds, and depend on
// nothing else. go test -fuzz works as always, and is the tool for a long search.
//
// To test it: go test ./tools/fuzztest
package fuzztest

import (
	"flag"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// variations is the least number of inputs that a target gets beyond its seeds.
func variations() int { return longtest.Or(1000, 5000) }

// F is a testing.F whose target also gets variations of the seeds.
type F struct {
	*testing.F
	seeds [][]any
}

// Varied wraps f. It is the first call of each fuzz test.
func Varied(f *testing.F) *F { return &F{F: f} }

// Add adds a seed.
func (f *F) Add(args ...any) {
	f.Helper()
	f.seeds = append(f.seeds, args)
	f.F.Add(args...)
}

// Fuzz runs the target on each seed and, in the same subtest, on that seed's variations. A call of Skip would also skip
// the remaining variations, so a target should return instead.
func (f *F) Fuzz(target any) {
	f.Helper()
	if testing.Short() || flag.Lookup("test.fuzz").Value.String() != "" {
		f.F.Fuzz(target)
		return
	}
	call := reflect.ValueOf(target)
	f.F.Fuzz(reflect.MakeFunc(call.Type(), func(args []reflect.Value) []reflect.Value {
		var seed []any
		for _, arg := range args[1:] {
			seed = append(seed, arg.Interface())
		}
		f.vary(args[0].Interface().(*testing.T), call, seed)
		return nil
	}).Interface())
}

// vary runs the target on a seed and its share of the variations, up to the first failure.
func (f *F) vary(t *testing.T, target reflect.Value, seed []any) {
	hash := fnv.New64a()
	fmt.Fprint(hash, seed)
	m := mutator{Rand: rand.New(rand.NewPCG(hash.Sum64(), 0)), seeds: f.seeds}
	try(t, target, seed)
	for left := variations()/max(len(f.seeds), 1) + 1; left > 0 && !t.Failed(); left-- {
		try(t, target, m.variation(seed))
	}
}

// try runs the target on one input, and logs the input if it fails or panics.
func try(t *testing.T, target reflect.Value, input []any) {
	args := []reflect.Value{reflect.ValueOf(t)}
	for _, value := range input {
		if data, ok := value.([]byte); ok {
			value = append([]byte{}, data...) // the target may write to it
		}
		args = append(args, reflect.ValueOf(value))
	}
	passed := false
	defer func() {
		if !passed && !t.Skipped() {
			t.Logf("the input was %#v", input)
		}
	}()
	target.Call(args)
	passed = !t.Failed()
}
