// Package disasters has the drills behind docs/operations/rpo-rto.md. Each test destroys the nodes of a real cluster,
// follows the manual to get a leader again, and checks exactly what is lost. Times are only logged:
//
//	go test ./tools/disasters -run . -v -args -megabytes 100
package disasters
