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

// The copies of a stream must not seem to cover the entries that only the archive has.
func TestCopiesOfArchived(t *testing.T) {
	member := replica{Node: "n1", State: "member", Reached: true, First: new(int64(91)), Commit: new(int64(100)), Flush: new(int64(100))}
	s := stream{Members: []string{"n1"}, Factor: 1, Replicas: []replica{member}, FirstArchived: new(int64(11)), LastArchived: new(int64(95))}
	if label := s.Condition().Label; label != "1 of 1 local + archive" || s.Evicted() != 80 || *s.ArchiveLag() != 5 {
		t.Errorf("%q, with %d evicted entries and a lag of %d", label, s.Evicted(), *s.ArchiveLag())
	}
}
