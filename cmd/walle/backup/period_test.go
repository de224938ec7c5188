package backup

import (
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/replication"
)

// A prune must be able to remove the trimmed days of a quiet stream, although one run has saved them all.
func TestFilesSpanADay(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	r := &restore{cluster: n.conn, bar: terminal.NewBar(io.Discard)}
	err := r.copyFrom(t.Context(), "COPY walle.restore FROM STDIN (FORMAT binary, stream 'quiet')", func(w *rowWriter) error {
		e := &replication.Entry{Term: 1, GroupEnd: true}
		err := w.entry(e)
		for hours := []time.Duration{500, 490, 475, 100, 99}; len(hours) > 0 && err == nil; hours = hours[1:] {
			e.ID, e.AppendedAt, e.Data = e.ID+1, time.Now().Add(-hours[0]*time.Hour).UnixMicro(), []byte("x")
			e.Seal(e.Chain)
			err = w.entry(e)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []int{3, 1} {
		n.backup("--prune", "--keep=0", dir)
		if files, _ := filepath.Glob(dir + "/streams/*/*.zst"); len(files) != want {
			t.Errorf("the backup has the files %q, want %d", files, want)
		}
		wantIntact(t, dir)
		n.exec("TRIM STREAM quiet TO 4")
	}
}
