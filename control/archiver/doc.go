// Package archiver moves the older entries of streams to the archive, and deletes objects that are not needed any
// more. Package archive has the rules, A1 to A9.
//
// One member of each stream visits it every few seconds (archiver.go). Each step of a visit ends with an entry in the
// catalog, or can be repeated, so a crash loses nothing. Two members may work at the same time:
//
//	upload.go ─────────────▶ move.go ──────────▶ visit.go ─────────▶ evict.go
//	write objects; another   copy objects to a   write the stream's  read an object once more, and
//	member reads them back;  new location, if    record              delete its entries from the
//	Last rises               there is one                            members
//
// An object is written once it would be full, or once its first entry is beyond a local limit. It then takes all
// committed entries, so a quiet stream makes one object for each period of local_retention, or of object.MaxPeriod.
//
//	memory.go    limits the objects that are in memory
//	pace.go      limits how often small objects are written
//	leftovers.go deletes the objects of failed uploads
//	strays.go    finds the unrecorded uploads of a history that was rolled back
//	scrub.go     looks for missing and damaged objects, and writes them again while the members have their entries
//	lost.go      continues archiving after a range of lost entries that an operator has abandoned
//	keeper.go    begins a timeline, and finds out what the cluster may do in the archive (A7, A8)
//	sweep.go     one node deletes the objects of trims and drops (A3)
//	shorten.go   the same node replaces a partly trimmed object with a copy of the entries that are kept
//
// Some terms come from package archive. A stream's record is the file in the archive that describes the stream and the
// range of its archived entries. To evict entries is to delete them from the members while they stay readable in the
// archive. A timeline identifies one history of the cluster, and a rival is a copy of the cluster that uses the same
// archive. A location of the archive is contested if a rival may have written to it. A finding is a problem that the
// node reports to operators.
//
// To test it: go test ./control/archiver
package archiver
