// Package format encodes and decodes what package store keeps: the keys and values in Pebble, and the records of the
// journal (see Change). It does no I/O. Every later release has to read these formats.
//
// # Keys
//
// The first byte is the space. Numbers in keys are big endian, so that keys sort
// like numbers.
//
//	0        1                9                17
//	| 1      | name …                                        a record of the node: Meta
//	| 2      | stream         |                              state
//	| 3      | stream         |                              commit
//	| 4      | stream         | entry          |             pack
//
// The entries of a stream have neighbouring keys: a scan reads them in order, and
// a trim or a truncated tail is one range deletion. Consecutive
// entries share a key, up to 32 KiB of them. They form a pack, whose key is that
// of its last entry. So the first key at or above an entry's own is that of its
// pack. If a trim or a truncation ends in the middle of a pack, the remaining
// entries are written again as a new pack.
//
// The states and commits change with every batch, and have a key space of their
// own. One short scan lists all of them, and their compactions do not rewrite
// entries.
//
// # Values
//
// Numbers in values are little endian. An entry, whose id follows from the key:
//
//	0         1        2        10         18       26       34
//	| version | flags  | term   | appended | sum    | chain  | data …
//	            bit 0: the last of its group
//
// The sum covers id, term, appended, flag and data (replication.Entry). It is
// checked by every read that includes the data. Read also checks the chain against
// the entry before. This is the value of a single entry. The value of a pack of
// several begins with the end of each of them:
//
//	0         1       5       9
//	| version | count | end 1 | end 2 … | entry 1 | entry 2 …
//
// A state (lists are a count of 4 bytes and then the elements):
//
//	version 1 | config number 8 | members [8] | promised 8 | claim node 8 | claim nonce 8
//	| holder [1] | lease 8 | wait 8 | released 1 | history [term 8 start 8]
//	| first 8 | base id 8 | base chain 8 | base at 8
//	| gaps [lo 8 hi 8 lochain 8 hichain 8 hiat 8] | checksum 8
//
// and a commit:
//
//	version 1 | entry 8 | end 8, optional | checksum 8
//
// The checksum of both is the xxhash64 of all bytes before it, with the stream's id
// as the seed.
//
// To test it: go test ./engine/store/format
package format
