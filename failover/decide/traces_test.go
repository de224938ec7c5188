package decide

import "testing"

// The traces must suffice if a server ran while the seal was away. In the model its WAL gives it away too, but real WAL
// may have been recycled.
func TestHandledSeal(t *testing.T) {
	for traces, want := range map[Traces]bool{
		{Handled: true, WasPrimary: true, ShutDown: true}: true,  // single-user mode
		{Handled: true, OtherStart: true}:                 true,  // a primary, and then a standby again
		{Handled: true}:                                   false, // chown
		{OtherStart: true}:                                false, // a standby that was started by hand
		{WasPrimary: true, ShutDown: true}:                false, // the supervisor's own primary
	} {
		traces.Seal, traces.Signal, traces.OwnSignal = Sealed, true, true
		if got := traces.Altered(); got != want {
			t.Errorf("%+v: altered is %v", traces, got)
		}
	}
}
