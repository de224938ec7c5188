package memory

import (
	"runtime"
	"testing"
)

// TestHeapBytes fails where the bound looks at something that does not grow with what is kept.
func TestHeapBytes(t *testing.T) {
	runtime.GC() // what other tests have left does not go away meanwhile
	before := heapBytes()
	kept := make([]byte, 64<<20)
	if grown := heapBytes() - before; grown < int64(len(kept))/2 {
		t.Errorf("the heap has grown by %d bytes, not by %d", grown, len(kept))
	}
	runtime.KeepAlive(kept)
}
