package sysmon

import (
	"runtime"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// The process keeps all its processors while requests are frequent, and is left as it was afterwards.
func TestProcessorIsReturned_Slow(t *testing.T) {
	longtest.Slow(t)
	before := runtime.GOMAXPROCS(0)
	for runtime.GOMAXPROCS(0) != before+1 {
		Request()
	}
	for active.Load() {
		sleepInKernel(nap)
	}
	if after := runtime.GOMAXPROCS(0); after != before {
		t.Fatalf("%d processors have become %d", before, after)
	}
}
