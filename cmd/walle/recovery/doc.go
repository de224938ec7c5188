// Package recovery is the command walle recover, which lets a cluster continue after a majority of the nodes that keep
// the catalog is permanently lost. The catalog cannot be changed then, not even to replace those nodes. So an operator
// declares that the copy on one stopped node, the survivor, is authoritative. That copy may be old.
//
//	walle recover          the survivor's next start         every remaining node
//	checks R1 to R7   ──►  appends the decision to the  ──►  follows the new catalog; package
//	writes R8 to R10       system stream, alone: R11, R12    control/recovery does the rest
//
// The command refuses unless all of these hold (checks.go):
//
//	R1  No node runs on the data directory. Without --yes it is opened read-only.                          run
//	R2  The survivor has all changes of the catalog that it knows to be committed.                         read
//	R3  Each name in --lost is a node of that catalog, and none is the survivor.                           findLost
//	R4  The survivor keeps a replica of the system stream, or else every node that does is lost or has     checkCopies
//	    missed an earlier recovery. A survivor that has never saved a catalog must have replicas, and
//	    must not have taken over the name of a founder.
//	R5  No node in --keep is lost or dropped, or has followed a recovery that the survivor has missed.     findJoined
//	    Their names differ. If the catalog has an earlier node of the same name, that one is in --lost.
//	R6  The nodes that are not lost are no majority of the system stream. Otherwise DROP NODE … FORCE      run
//	    works, and loses no change.
//	R7  No lost node answers at its address. A failed TLS handshake or an interrupt is not silence.        checkSilent
//
// It then prints what remains (report.go). With --yes it changes the data directory in this order (catalog.Recover):
//
//	R8  The survivor's replica of the system stream is made to continue its saved catalog without a gap,
//	    since no other member can supply entries. If that is impossible, the command fails.
//	R9  The first change that is not known to be committed and drops a stream or a node, or takes a stream id, is cut
//	    off with all later ones. It may have failed long ago, and the recovery would commit it.
//	R10 The decision is recorded last, so an interrupted command has decided nothing.
//
// The decision takes effect when the survivor starts:
//
//	R11 If another node reports a later recovery that excludes this copy, the survivor discards its decision and exits.
//	    Otherwise it appends the decision before it makes any other change.
//	R12 That change assumes that the catalog has missed changes. It drops the lost nodes, and adds the unknown ones of
//	    --keep. Stream ids and configuration numbers jump ahead. Retention is turned off, consumers become unconfirmed,
//	    and every stream waits until the copies on all remaining nodes are compared.
//
// The command cannot check the rest, which is up to the operator (docs/operations/recovery.md): the lost nodes never
// run again with their data, --yes is given on one node only, and --keep names every other remaining node.
//
// Start at recovery.run in command.go. docs/concepts.md explains the terms.
//
// To test it: go test ./cmd/walle
package recovery
