package queue

import "github.com/walle-log/walle/replication"

// A Queue holds its B-trees through interfaces, for the reason given in catalog/state/sorted.go.

// byID is a btree.Map.
type byID[V any] interface {
	Get(replication.EntryID) (V, bool)
	Set(replication.EntryID, V) (V, bool)
	Delete(replication.EntryID) (V, bool)
	Min() (replication.EntryID, V, bool)
	Max() (replication.EntryID, V, bool)
	Len() int
	Keys() []replication.EntryID
	Values() []V
	Scan(func(replication.EntryID, V) bool)
	Ascend(from replication.EntryID, yield func(replication.EntryID, V) bool)
}

// sorted is a btree.BTreeG.
type sorted[T any] interface {
	Set(T) (T, bool)
	Delete(T) (T, bool)
	Min() (T, bool)
	Scan(func(T) bool)
}

// idSet is a btree.Set.
type idSet interface {
	Contains(replication.EntryID) bool
	Insert(replication.EntryID)
	Delete(replication.EntryID)
	Min() (replication.EntryID, bool)
	Max() (replication.EntryID, bool)
	GetAt(int) (replication.EntryID, bool)
	Len() int
	Keys() []replication.EntryID
}
