// Package rig runs real processes on one machine, for tools and tests, and has the means to break them.
//
//	Site          a directory, and loopback or a network of namespaces; it ends everything below
//	└ Host        an address in that network; host 0 has the clients
//	  └ Server    a process that is restarted until a fault holds it down
//
//	Cluster       walle nodes: each is a Server with a Disk, and perhaps a Proxy in front
//	Store         an S3 server that is as slow as a real one
//	pgrig         PostgreSQL's programs, servers and pooler
//	network       the switch that loses, delays and throttles packets
//
// The rig does not decide when a fault strikes, or what must survive it: tools/nemesis does. Its lowest layer is
// internal/launch, which walle bench and package clienttest also need, and which is enough for a test that only starts
// and kills nodes on loopback.
//
// To test it: go test ./tools/rig
package rig
