// Package replication is the protocol of WALLE. It says how an exclusive writer appends
// to a log that a majority of the replicas holds durably, and how the next writer takes
// over without losing an acknowledged entry.
//
// The package is pure: no I/O, clock, goroutine, lock, log, global or random number. It
// has two state machines, [Replica] and [Writer]. Both take an [Input] in Step and say
// in [Output] what their owner has to do. Package node runs them on real disks and
// networks, package sim in a simulated world of failures, and the scripts in testdata
// step by step.
//
// It is not Raft. Any node can write, and replicas elect no leader. When a stream has no
// writer, its replicas ask each other for their state, less and less often.
//
// # Words
//
//	stream       ordered, replicated entries with one writer at a time
//	entry        one append: id (dense, from 1), term, time, data
//	group        entries that are appended atomically: all or none, for ever
//	replica      a node's copy of a stream; the members are the nodes that hold one
//	writer       the exclusive appender of a stream, at a term
//	claim        the act of becoming the writer: fence, wait for the old lease, recover the tail
//	term         the number of a claim. It is won once a majority has promised it. Clients are told only won
//	             terms, which they can use as fencing tokens
//	promise      a replica's durable promise to refuse every smaller term
//	lease        time for which a replica lets no other claim finish
//	hold-off     short time for which a replica keeps other claims away from a claim under way
//	line         the claims that wait for a stream, also called standbys, in the order of their tickets
//	token        the secret by which replicas recognize the claims of one program (the option token of CLAIM)
//	attempt      one of the numbered claims of a program with a token; a later attempt succeeds an earlier one,
//	             without waiting for its lease
//	history      which term each entry of a log was written in; old terms are forgotten once no member needs them
//	reign        a period in which one program was the writer; replicas list the latest ones, for people
//	tail         the end of a log; flush: its end as far as it is durable
//	commit       the highest entry known to be durable at a majority in the current term
//	notice       an Append that only tells the commit, and gets no answer
//	renewal      an Append that only renews the lease, and may overtake entries on a slow link
//	gap          a range of committed entries that a replica does not hold yet
//	in doubt     entries above a log's commit are in doubt if the other logs have forgotten the terms that
//	             would show whether they are committed
//	trim         dropping a committed prefix; first is the lowest entry kept
//	base         the entry before first
//	quorum       a majority of the members; while they change, a majority of the old members as well
//	configuration  the members, and the old ones while they change; each term has one
//	position     an entry id and the chain (checksum) of everything up to it
//	round        one attempt of a claim at one term (in package node: one turn of an owner's loop)
//	incarnation  one run of a node's data directory, from a start to the next (package incarnation)
//	pace         how long round trips take while most nodes are slow; timeouts grow with it
//	to rise      a serving writer takes a greater term and keeps its log
//
// # How it goes
//
// A claim probes the members, takes a term greater than any it has seen, and asks for
// promises (Prepare). A replica promises a term once, durably. It answers when every
// lease granted before has expired. From a majority of promises the writer chooses the
// log with the highest last term, and of those the longest. It reads the part of that
// log that may be uncommitted, and sends Begin with its whole term history. A replica
// drops the entries that do not agree with that history, and adopts it. When a majority
// holds exactly the chosen log, the claim is complete.
//
// Appends follow, pipelined. A replica checks each one, takes it only where it continues
// the log, and answers when it is durable. An entry is committed when a majority has it
// durably in logs of the writer's term.
//
// A replica may miss entries that the writer does not hold in memory any more. It then
// jumps: it continues from a committed entry, remembers the gap, and fetches the missing
// entries from other members, from the high end down, checking the chain.
//
// # Invariants
//
// Comments cite them by number. The machines assert I0 and I2 to I7 as they run (must), and a violation stops the
// node. Only tests check I1, I8 and I9: the walks of this package, and packages sim and explore.
//
//	I0  a machine gets only inputs that are meant for it
//	I1  a term has at most one writer: a replica promises a term once, to one claim, durably,
//	    and obeys only the claim of the greatest term that it promised
//	I2  an entry keeps for ever the term it was written in; terms and starts of a history
//	    rise strictly
//	I3  a log is contiguous, except for gaps of committed entries; nothing is acknowledged
//	    before it is durable
//	I4  two logs that have the same term at an entry are the same up to that entry
//	I5  only a trim drops committed entries: the chosen log contains every committed entry, a
//	    truncation ends at or above the commit, and only logs of the writer's own term count
//	    for the commit
//	I6  the chain of an entry is made of its predecessor's chain and its own bytes; entries that
//	    fill a gap are checked, before they are kept, against the chain at the gap's end or
//	    the entry above it
//	I7  a log holds a whole group or nothing of it
//	I8  no claim is complete before every lease that a majority granted to another claim has expired,
//	    except for the leases of earlier attempts of the same program
//	I9  every proposal is answered once, and truly: applied, surely not applied, or unknown. Package node
//	    delivers the answers in the order of the proposals
//
// # Where to start
//
// Read testdata/claim/fresh, then replica.go, promise.go, log.go, writer.go, claim.go,
// proposal.go and peer.go.
//
// To test it: go test ./replication ./replication/sim ./replication/explore
package replication
