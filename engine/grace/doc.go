// Package grace keeps trimmed entries on a node's disk for a while, so that a trim does not disturb the statements that
// are reading them.
//
//	erased | hidden ............... | First ..................... Commit
//	         only for pinned reads    for everybody
//
// A trim is one write with two parts: a state with a new first entry, and the deletion of the entries below that
// entry. The Keeper sits between the replicas and their storage. It passes the state on at once, so the trim is as
// fast and as durable as without it, and applies the deletion later. In between, the entries are hidden. Neither the
// protocol nor the storage format knows about that: an entry is hidden simply if it is stored below its replica's
// first entry.
//
// Hidden entries are kept only on a best-effort basis, and never take space that the log needs. They are erased:
//
//	G1  after firstReaderWait if the stream has had no recent reader, and at once unless they are committed and have no gaps;
//	G2  after Config.Period;
//	G3  beyond a cap for each owner and one for the node, and all of them long before the disk is full;
//	G4  when the node starts again.
//
// There is one exception. The storage keeps consecutive entries together as one value, a pack. To erase a part of a
// pack, it writes the rest of the pack again. A disk without room for compactions (node.Space.Cramped) never gets the
// space of the old pack back, so a series of trims would fill it and stop the node. On such a disk, the hidden entries
// that share a pack with the first live entry stay until the disk has room.
//
// An open iterator for each reader would be simpler. But it would keep the files of all streams on the disk for as
// long as one client pauses.
//
// To test it: go test ./engine/grace
package grace
