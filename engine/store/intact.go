package store

import "sync/atomic"

// intactPacks remembers the hashes of packs in which every entry had the right checksum. Hashing a pack takes a
// quarter of the time that checking its small entries takes, and detects a changed byte just as well. The hash covers
// all that the check depends on, so nothing has to be forgotten when entries are deleted, replaced or damaged.
//
// A new hash replaces the one in its slot. There are enough slots for about a gigabyte of packs.
type intactPacks [1 << 16]atomic.Uint64

func (s *intactPacks) slot(hash uint64) *atomic.Uint64 { return &s[hash%uint64(len(s))] }
func (s *intactPacks) add(hash uint64)                 { s.slot(hash).Store(hash) }
func (s *intactPacks) has(hash uint64) bool            { return hash != 0 && s.slot(hash).Load() == hash }
