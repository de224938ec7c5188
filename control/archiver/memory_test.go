package archiver

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/internal/progress"
)

// A visit that waits for memory must not time out while the holder advances, but must once the holder stands still.
func TestWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, began := newMemory(1), time.Now()
		held, release, err := m.hold(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer release()
		for i := range time.Duration(10) {
			time.AfterFunc((i+1)*time.Minute, func() { progress.Report(held) })
		}
		ctx, cancel := progress.WithTimeout(t.Context(), visitTimeout)
		defer cancel()
		_, _, err = m.hold(ctx)
		if took, want := time.Since(began), 10*time.Minute+visitTimeout; err == nil || took != want {
			t.Errorf("the wait has ended with %v after %v, want a timeout after %v", context.Cause(ctx), took, want)
		}
	})
}
