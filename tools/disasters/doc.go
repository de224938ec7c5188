// Package disasters has the drills behind docs/operations/rpo-rto.md. Each test destroys the nodes of a real cluster,
// follows the manual until a table takes rows again, and checks exactly what is lost. Times are only logged:
//
//	go test ./tools/disasters -run . -v -args -megabytes 100
//
// TestFailover destroys only the node of a sequencer, and demands that no session notices. The flag -failovers says how
// often it does so.
//
// To run all drills: go test ./tools/disasters -run .
package disasters
