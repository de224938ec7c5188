package query

import (
	"fmt"
	"strings"
	"testing"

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

// A second COPY must not succeed without rows, after the first one has swallowed them.
func TestSecondCopy(t *testing.T) {
	in := &input{reader: strings.NewReader("a\n\\.\nb\n")}
	wantCopy(t, in, "CopyData CopyDone")
	wantCopy(t, in, "CopyFail")
	empty := &input{reader: strings.NewReader("")}
	wantCopy(t, empty, "CopyDone")
	wantCopy(t, empty, "CopyDone")
}
