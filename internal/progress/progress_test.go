package progress

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// A report must restart all timeouts around the work, and each must end when the reports do.
func TestTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		outer, cancel := WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		inner, cancel := WithTimeout(outer, 2*time.Second)
		defer cancel()
		for i := range time.Duration(11) {
			time.AfterFunc(i*time.Second, func() { Report(inner) })
		}
		for i, ctx := range []context.Context{inner, outer} {
			<-ctx.Done()
			took, want := time.Since(began), time.Duration(12+i)*time.Second
			if cause := context.Cause(ctx); took != want || cause != context.DeadlineExceeded {
				t.Errorf("ended with %v after %v, want a timeout after %v", cause, took, want)
			}
		}
	})
}
