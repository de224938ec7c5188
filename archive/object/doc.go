// Package object is the format of archived entries. It has no I/O.
//
// An object holds consecutive committed entries of one stream, and ends with a whole group. It never changes.
//
//	| frame | frame | … | index |
//
// A frame has about 512 KiB of entries, and is compressed on its own, so one entry costs two ranged reads: the
// index and a frame. Everything that is read is checked against the catalog:
//
//	catalog ──Head──▶ name ──Prev──▶ name ──Prev──▶ …
//	                   │ Sum
//	                   ▼
//	                 index ──Sum, Chain──▶ frame ──▶ entries
//
//	name.go      the name of an object, which says what it holds
//	manifest.go  picks a stream's objects from a listing
//	page.go      lists many of them in one file
//	writer.go    makes an object
//	index.go     reads one
//
// To test it: go test ./archive/object
package object
