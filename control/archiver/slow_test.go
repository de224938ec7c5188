package archiver_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/tools/longtest"
)

// A backlog must reach a store that is slow but works. Here the objects of one upload take longer than five minutes
// together, as they do when many streams share a thin link.
func TestSlowStore_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 1, func(t *testing.T, f *fixture) {
		ctx, cancel := context.WithTimeout(context.Background(), 12*time.Minute)
		defer cancel()
		f.Ctx = ctx
		f.append(60)
		f.store.BeforePut(func(name string, _ []byte) {
			if strings.Contains(name, "/entries/") {
				<-time.After(160 * time.Second)
			}
		})
		f.keepLocal(time.Millisecond)
		f.awaitLocal(61)
		f.wantFrom(1)
	})
}
