package place

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/internal/progress"
)

// Calls to a file system that hangs must end, and block only so many threads. Once it is back, the mount works again.
func TestHungMount(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		m, back, blocked := NewMount(dir), make(chan error), make(chan bool, 2*mountCalls)
		hang := func() error {
			blocked <- true
			return <-back
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := m.Check(ctx, hang); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a call whose context ends: %v", err)
		}
		for range mountCalls + 1 {
			if err := m.Check(t.Context(), hang); !errors.Is(err, errHung) {
				t.Errorf("a call that hangs: %v", err)
			}
		}
		close(back)
		if err := m.Put(t.Context(), "a", nil); err != nil || len(blocked) != mountCalls {
			t.Errorf("after %d blocked calls: %v", len(blocked), err)
		}
	})
}

// A large file must report progress while it is on its way, or a slow mount would look like one that hangs.
func TestMountReportsProgress(t *testing.T) {
	const pieces = 4
	m, content := NewMount(t.TempDir()), bytes.Repeat([]byte("0123"), pieces*pieceBytes/4)
	reports := 0
	ctx := progress.WithObserver(t.Context(), func() { reports++ })
	check := func(call string, got, want []byte, err error) {
		if err != nil || !bytes.Equal(got, want) || reports != pieces {
			t.Errorf("%s: %d of %d bytes, %d reports: %v", call, len(got), len(want), reports, err)
		}
		reports = 0
	}
	check("Put", nil, nil, m.Put(ctx, "file", content))
	got, err := m.Get(ctx, "file")
	check("Get", got, content, err)
	got, err = m.GetRange(ctx, "file", 1, 2*pieces*pieceBytes)
	check("GetRange", got, content[1:], err)
}
