package ledger

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"testing"
)

// A backup must stop at its allowance, which counts the bytes as they are stored.
func TestRehearse(t *testing.T) {
	for file, want := range map[io.Reader]error{rand.Reader: ErrNoRoom, bytes.NewReader(make([]byte, 2<<20)): nil} {
		err := Rehearse(1<<20, func(out io.Writer) error {
			_, err := io.CopyN(out, file, 2<<20)
			return err
		})
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
