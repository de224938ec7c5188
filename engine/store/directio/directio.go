// Package directio lets writes bypass the page cache, on systems that can. Such a write must consist of whole pages,
// both in memory and in the file.
//
// To test it: go test ./engine/store
package directio

import "unsafe"

// PageSize is the unit of direct writes, in bytes.
const PageSize = 4 << 10

// Aligned returns b, or a copy of it, at an address that is a multiple of PageSize. b must not be empty.
func Aligned(b []byte) []byte {
	toNextPage := func(b []byte) int { return int(-uintptr(unsafe.Pointer(&b[0])) % PageSize) }
	if toNextPage(b) == 0 {
		return b
	}
	room := make([]byte, len(b)+PageSize)
	return append(room[toNextPage(room):][:0], b...)
}
