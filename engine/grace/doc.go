// Package grace keeps trimmed entries on a node's disk for a while, so that a trim does not disturb the statements that
// are reading them.
//
//	erased | hidden ............... | First ..................... Commit
//	         only for pinned reads    for everybody
//
// A trim is one write with two parts: a state with a new first entry, and the deletion of the entries below that. The
// Keeper stands between the replicas and their storage. It passes the state on at once, so the trim is as fast and as
// durable as ever, and applies the deletion later. The protocol knows nothing of that, and no format does either: an
// entry is hidden if it is stored below its replica's first one.
//
// Hidden entries are a courtesy, and never compete with the log. They are erased
//
//	G1  after firstReaderWait if the stream has had no recent reader, and at once if the replica does not vouch for them;
//	G2  after Config.Period;
//	G3  beyond a cap for each owner and one for the node, and all of them long before the disk is full;
//	G4  when the node starts again.
//
// There is one exception. To erase a part of a pack, the storage writes the rest of the pack again. A disk that is
// node.Space.Cramped never gets the space of the old pack back, so a series of trims would fill it, and end the node.
// There, the hidden entries in the pack of the first live entry stay until the disk has room.
//
// Rejected: an open iterator for each reader. It would keep the files of all streams on the disk, for as long as a client
// pauses.
package grace
