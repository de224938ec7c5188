package interrupt

import (
	"context"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
)

// killed is the end of a pipe whose writer has died of a signal that this process gets too.
type killed syscall.Signal

func (k killed) Read([]byte) (int, error) {
	if err := syscall.Kill(os.Getpid(), syscall.Signal(k)); err != nil {
		return 0, err
	}
	return 0, io.EOF
}

// An input must not pass for complete because its end has overtaken the signal.
func TestSignalBeforeEnd(t *testing.T) {
	for range 10 {
		for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
			ctx, stop := Context()
			text, err := io.ReadAll(Reader(ctx, io.MultiReader(strings.NewReader("one\ntw"), killed(s))))
			if string(text) != "one\ntw" || err != Err || ctx.Err() == nil {
				t.Fatalf("after %v: read %q, %v; the context has %v", s, text, err, ctx.Err())
			}
			stop()
		}
	}
}

// Without a signal, the end of an input must be an ordinary one.
func TestEnd(t *testing.T) {
	ctx, stop := Context()
	defer stop()
	if text, err := io.ReadAll(Reader(ctx, strings.NewReader("one\ntwo"))); string(text) != "one\ntwo" || err != nil {
		t.Fatalf("read %q, %v", text, err)
	}
}

// A service manager may signal the writer of a pipe first. The line that the writer has left must not pass for whole.
func TestSignalAfterEnd(t *testing.T) {
	for input, want := range map[string]error{"one\ntw": Err, "one\n": nil} {
		from, to, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer from.Close()
		if _, err := to.WriteString(input); err != nil || to.Close() != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), signalLag/2)
			defer cancel()
			if _, err := io.ReadAll(Reader(ctx, from)); err != want {
				t.Errorf("%q ends with %v", input, err)
			}
		})
	}
}
