// Package archive keeps the older entries of streams in an object store, and reads them for the engine. The job
// that puts them there is control/archiver.
//
//	trimmed | First ............................. Last                       objects; the catalog has both ends
//	                               local ........................ Commit     the members
//
// Entries below local are evicted: only the archive has them. To a replica an eviction looks like a trim, so the
// protocol, repair and changes of members know nothing of the archive.
//
// # Terms
//
// A location is the directory or S3 bucket that holds an archive. An object is an immutable file of consecutive
// entries. An entry's chain is a running checksum of the stream up to that entry. A page lists many objects, so
// that readers need not list them in the store. A record is a JSON file that describes an archived stream, in case
// the catalog is lost. A sweep deletes the objects of trimmed entries. If a trim splits an object, the entries
// that are kept are copied to a new object, the remainder.
//
// A timeline is one period in the history of a cluster, and a line is a timeline with its ancestors. A rival is a
// timeline of another copy of the cluster. A node's site identifies where that node runs, and a cluster's standing
// says what the cluster may do at a location. Package timeline explains these words.
//
// # Rules
//
//	A1  An object never changes, and its name has its checksum and that of the previous object. Any member may write
//	    it, even twice. The catalog's Head, the checksum of the last object, picks a stream's objects from a listing.
//	A2  Last rises only after another node has read the object back, and found its own chain in it. Entries are evicted
//	    only up to Last, after the stream's record includes them, and after their object was read back just before.
//	A3  An object is deleted only below a trim or after a drop that the catalog has committed, and a day later. Never
//	    because the catalog does not know it, unless it is left from a failed upload, and recorded objects have its entries.
//	    An object that such a trim splits is deleted once its remainder is listed, and another node has read that back.
//	A4  Only the catalog says where an archived stream begins. That its replicas begin later counts as a trim only if a
//	    catalog that was read afterwards has no archived entry of it.
//	A5  Every read checks the chain. A missing or damaged object is an error that names it, unless another has the entry.
//	A6  A recovery continues after Last. If the catalog was recovered too, the records tell Last.
//	A7  A cluster writes only to a timeline that it has begun since all its nodes were last down, so no copy of it writes
//	    the same records. Package timeline has the rules, T1 to T5.
//	A8  The original may be down, so its silence proves nothing. A cluster writes only if a node is at the site that it
//	    has registered, and deletes only if no copy could be there and it has no rival. Otherwise an operator decides.
//	A9  A recovery takes only the records of its own line. A copy may have had no time to begin a timeline, so a recovery
//	    also compares chains, and keeps a survivor's entries that the record would delete.
//
// # Files
//
//	store.go      the layout of an archive, and what it needs of an object store
//	folder.go     one stream's objects; record.go describes the stream for a recovery or a restore
//	service.go    a node's access to the archive
//	bounds.go     where a stream begins, and trims (A4)
//	read.go       entries by id and by time, through cache.go; read_ahead.go fills the window.go of each scan
//	manifest.go   finds their objects, by listings and pages.go; link.go gets past missing ones
//	stand_in.go   other objects with the entries of a damaged one
//	verify.go     reading back on another node (A2)
//	owner.go      whether this node may change a location (A7, A8); look.go finds that out, and adopt.go is ADOPT ARCHIVE
//	timelines.go  the files of timelines; records.go picks the records of one, and site.go has the registrations
//	survey.go     which timeline a recovery follows (A9)
//	release4.go   what timeline 0 needs
//	abandon.go    ABANDON ENTRIES, with chain.go and remains.go; lost.go tells abandoned entries from damage
//	setup.go      ALTER CLUSTER SET (archive = …); move.go tells a restore of a move
//	import.go     a restore into the archive; inventory.go reads an archive without its cluster
//	audit.go      reads all objects of a stream, for walle verify
//	findings.go   what is wrong, for health
//	timeline/     the decisions about copies of a cluster
//	object/       the format
//	place/        directories and S3 buckets, also for backups
//
// To test it: go test ./archive/... ./control/archiver
package archive
