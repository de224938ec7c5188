package archiver_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
)

// After archiving is stopped, new entries must push out as much history as their objects would, and no more.
func TestUnarchivedEntriesCountAsObjects(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(100)
		f.keepLocal(state.NoLimit)
		f.set(state.Options{Retention: state.Retention{Bytes: 100_000}})
		random := rand.NewChaCha8([32]byte{})
		add := func(bytes, times int) {
			noise := make([]byte, bytes)
			_, _ = random.Read(noise)
			text := strings.Repeat(string(noise), 2)
			for range times {
				f.texts = append(f.texts, text)
				f.Append(0, f.desc(), text)
			}
			<-time.After(3 * time.Second)
		}
		add(20_000, 20) // two frames, each of which has the noise once
		f.wantFrom(1)
		add(70_000, 1)
		if x := f.desc().Extent(); !x.Empty() {
			t.Errorf("the archive still has %+v", x)
		}
	})
}
