//go:build unix

package socket

import (
	"runtime"
	"testing"
)

// TestHasInputTLS: HasInput finds data in the socket and in the buffers of TLS, and loses none. The next Read returns
// more than the byte that HasInput has taken.
func TestHasInputTLS(t *testing.T) {
	server, client := securePair(t)
	for range 2 {
		if server.HasInput() {
			t.Fatal("input before the client has written")
		}
		if _, err := client.Write([]byte("abcd")); err != nil {
			t.Fatal(err)
		}
		for !server.HasInput() {
			runtime.Gosched()
		}
		for _, want := range []string{"ab", "cd"} {
			if !server.HasInput() {
				t.Errorf("no input before %q", want)
			}
			got := make([]byte, len(want))
			if _, err := server.Read(got); err != nil || string(got) != want {
				t.Fatalf("read %q, want %q: %v", got, want, err)
			}
		}
	}
}
