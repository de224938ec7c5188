// Package footprint tests that no kind of work exhausts a node, or leaves memory behind.
//
// Each test starts a cluster with nodes of 512 MiB, and takes one kind of work to its limit in one dimension. No
// statement may fail, and no node may outgrow its memory. Afterwards the sessions and followers stay connected, and the
// live heap of each node has to return to where it began, apart from its caches. A failure lists the functions that
// allocated the remaining memory.
//
//	make long-footprint                                                    all
//	LONG_TESTS=1 go test ./tools/footprint -v -run Footprint/workers       one kind of work
//	LONG_TESTS=1 go test ./tools/footprint -v -run Footprint//large_rows   one dimension
//
// WALLE_PROGRAM names another program to test. The peak of a node's memory is known only on Linux.
//
// To run the quick sample: go test -run . ./tools/footprint
package footprint
