// Package placesim simulates placement. It runs the real planner and the real state machine of package state on a fleet
// that is generated from a seed. The fleet goes through a year in which streams grow, hosts join, nodes are drained or
// lost, and hosts, zones and regions fail. Only disks and copies are modelled, and there are no messages.
//
//	go test ./catalog/placesim -v                                            a sample of fleets, with their figures
//	go test ./catalog/placesim -v -args -seed 7 -nodes 300 -streams 100000   one fleet
//
// The checks use nothing of the planner's own accounting:
//
//   - No copy fills a disk so far that the node would pause it, and no disk fills up to its reserve.
//   - No move leaves the regions of its stream. No move worsens its spread over regions, zones and hosts needlessly.
//   - After each week, the moves end. A new planner, as after a restart, finds nothing to do in a fleet at rest.
//   - At rest, no replica stays on an absent or drained node, and no stream stays badly spread, if a suitable node has
//     ample room. Pinned replicas are back on their nodes.
//   - The bytes moved stay within a multiple of the least possible. The least is what has to leave the nodes that are
//     drained, lost or absent, and what the nodes that join or return hold in the end. All other moves count against it.
//
// fleet_test.go is the model, year_test.go has the events, and checks_test.go the checks.
//
// To test it: go test ./catalog/placesim
package placesim
