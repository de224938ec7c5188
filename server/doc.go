// Package server is a running node. It opens the node's parts in order (store, network, engine, catalog, SQL, HTTP),
// connects them, and closes them in reverse. Package cmd/walle only turns flags into a Config and calls Run.
//
// The package owns what lies between the parts:
//
//   - how a new node becomes part of a cluster: formation.go for the founders, join.go for later nodes;
//   - how nodes find and recognize each other: advertise.go, peers.go, search.go, incarnation.go and clock.go;
//   - what a node tells its operator: http.go, ready.go, prestop.go, metrics.go and notify.go.
//
// Start with server.open in server.go, which lists the steps of a start.
//
// docs/concepts.md explains the terms.
//
// To test it: go test ./server
package server
