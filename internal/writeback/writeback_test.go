package writeback

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestContentIsUnchanged(t *testing.T) {
	want := make([]byte, 3*step+7)
	rand.Read(want)
	for _, size := range []int{1000, step, step + 1, len(want)} {
		f, err := os.Create(filepath.Join(t.TempDir(), "file"))
		if err != nil {
			t.Fatal(err)
		}
		w := Writer{File: f, Uncached: true}
		for part := range slices.Chunk(want, size) {
			if n, err := w.Write(part); n != len(part) || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, len(part), err)
			}
		}
		f.Close()
		if got, err := os.ReadFile(f.Name()); !bytes.Equal(got, want) {
			t.Errorf("in parts of %d bytes, the file has %d other bytes: %v", size, len(got), err)
		}
		if _, err := w.Write(want); err == nil {
			t.Error("a failed write is not reported")
		}
	}
}
