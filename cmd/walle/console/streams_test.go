package console

import "testing"

// Entries that have left the replicas for the archive must still count.
func TestEntriesIncludeArchived(t *testing.T) {
	s := stream{Replicas: []replica{{State: "member", First: new(int64(91)), Commit: new(int64(100))}}}
	local := *s.Entries()
	s.FirstArchived = new(int64(11))
	if all := *s.Entries(); local != 10 || all != 90 {
		t.Errorf("%d entries without the archive, and %d with it", local, all)
	}
}
