package query

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

func wantCopy(t *testing.T, in *input, want string) {
	t.Helper()
	var sent []string
	in.copyIn(func(msg pgproto3.FrontendMessage) error {
		sent = append(sent, strings.TrimPrefix(fmt.Sprintf("%T", msg), "*pgproto3."))
		return nil
	})
	if got := strings.Join(sent, " "); got != want {
		t.Errorf("sent %s, want %s", got, want)
	}
}

// Ctrl-C must not commit the half row that the killed writer of the pipe has left, even if our signal comes later.
func TestCopyIsInterruptedAfterItsInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		interrupted := make(chan struct{})
		time.AfterFunc(time.Millisecond, func() { close(interrupted) })
		wantCopy(t, &input{reader: strings.NewReader("one\ntw"), interrupted: interrupted}, "CopyData CopyFail")
	})
}

// A second COPY must not succeed without rows, after the first one has swallowed them.
func TestSecondCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := &input{reader: strings.NewReader("a\n\\.\nb\n")}
		wantCopy(t, in, "CopyData CopyDone")
		wantCopy(t, in, "CopyFail")
		empty := &input{reader: strings.NewReader("")}
		wantCopy(t, empty, "CopyDone")
		wantCopy(t, empty, "CopyDone")
	})
}
