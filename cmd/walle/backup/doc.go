// Package backup implements the commands walle backup, walle restore and walle verify --backup. They speak SQL with a
// running cluster, like any client: walle.backup_catalog and walle.backup() return the catalog and the entries of a
// stream, and COPY walle.restore_roles and COPY walle.restore take them back.
//
// A backup is a history. Each run adds a record of the cluster at that time, and the entries that are new:
//
//	backup.json                                          the format
//	reported                                             the last run that the cluster knows of (report.go)
//	recovered                                            the period after a recovery in which prunes keep more (grace.go)
//	options                                              the cluster's options (cluster_options.go)
//	records/NUMBER-TIME.json.zst                         one run: the catalog, and each stream's first and last entry
//	streams/ID-CREATED/FIRST-LAST-CHAIN-BEFORE-SIZE.zst  the entries FIRST to LAST of a stream
//	streams/ID-CREATED/FIRST-LAST-CHAIN-BEFORE-TIME.lost stands in for abandoned entries (lost.go)
//
// Records and entries never change, and a run writes its record after its entries. A record names no files. The name of
// each file of entries has the stream's running checksum, the chain, at both ends of the file. So a listing is enough
// to follow the files back from a record's last entry, and to notice a file that is missing or cut off.
// docs/internals/backup-format.md has the details and the reasons.
//
// Start with record.go and folder.go. A run is backup.go, rollback.go, reread.go, cutoff.go, copy.go and counters.go;
// its prune is expire.go, prune.go and shorten.go; a restore is plan.go and restore.go. Code that reads many files
// announces them to package ahead, which prefetches them.
//
// A cluster's archive is a second source for a restore (source.go): archive.go presents its objects as files, and
// archive_plan.go plans the same restore jobs from them. tiers.go decides whether restored entries go to the new
// cluster's archive. erase.go and package erase replace values on the way.
//
// To test it: go test ./cmd/walle/backup
package backup
