package state

import (
	"cmp"

	"github.com/tidwall/btree"
)

// A Snapshot holds its B-trees through interfaces. Go compiles the methods of a generic type again in each package
// that can reach it, even through unexported fields, which would add 3 s to the build of every package that uses a
// Snapshot.

// sortedMap is a btree.Map.
type sortedMap[K cmp.Ordered, V any] interface {
	Get(K) (V, bool)
	Set(K, V) (V, bool)
	Delete(K) (V, bool)
	Clear()
	Len() int
	Values() []V
	Scan(func(K, V) bool)
	Ascend(from K, yield func(K, V) bool)
}

// sortedSet is a btree.BTreeG.
type sortedSet[T any] interface {
	Set(T) (T, bool)
	Delete(T) (T, bool)
	Len() int
	Scan(func(T) bool)
	Ascend(from T, yield func(T) bool)
}

// copyMap and copySet take constant time: the copy shares the nodes of the tree until one of the two changes.
//
// The B-tree's Copy method writes to the header of its source, so that the source no longer changes those nodes in
// place. The parameter shared says that other goroutines may be using the source, so that this write would be a race.
// Such a source never changes anyway, so Copy is then called on a private copy of the header.
func copyMap[K cmp.Ordered, V any](m sortedMap[K, V], shared bool) sortedMap[K, V] {
	tree := m.(*btree.Map[K, V])
	if shared {
		tree = new(*tree)
	}
	return tree.Copy()
}

func copySet[T any](s sortedSet[T], shared bool) sortedSet[T] {
	tree := s.(*btree.BTreeG[T])
	if shared {
		tree = new(*tree)
	}
	return tree.Copy()
}

func has[K cmp.Ordered, V any](m sortedMap[K, V], key K) bool {
	_, ok := m.Get(key)
	return ok
}
