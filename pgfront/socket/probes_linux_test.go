package socket

import (
	"testing"

	"golang.org/x/sys/unix"
)

// A real connection cannot show that lost window probes count: Linux from 6.15 on soon gives up by itself.
func TestOwesAnswer(t *testing.T) {
	for info, want := range map[unix.TCPInfo]bool{
		{}: false, {Unacked: 1}: false, {Unacked: 1, Retransmits: 1}: true, {Probes: 2}: false, {Probes: 3}: true,
	} {
		if got := owesAnswer(&info); got != want {
			t.Errorf("with %d retransmissions and %d probes unanswered: got %v", info.Retransmits, info.Probes, got)
		}
	}
}
