// Package paging answers the question of walle.read(): which entries follow this position? It knows neither SQL nor
// sessions, and sees a stream only through the interface Log.
//
//	Open: confirm, check ──→ scan what is committed ──→ the page ends: it is full, or has entries and no more are known
//	                           ↑             │
//	                           └─ a commit ─ wait ── timeout ──→ confirm ──→ the page ends at the end of the stream
//
// The rules:
//
//  1. A position moves only over entries that were returned, or that do not have a wanted key.
//  2. Only Open says that a position has diverged, and only after a majority has confirmed the stream. A doubt that
//     arises later ends the page with ErrChanged, and leaves the verdict to the next call.
//  3. A page is at the end only if a majority has confirmed that end.
//  4. Two logs that have the same term at an entry are equal up to there, and a recovery continues with greater terms.
//     So an entry with the term of a checked position is of the same history. Before a page accepts any other term,
//     it reads the checked position once more. A page thus detects a recovery even if this node has not heard of it.
//
// To test it: go test ./pgfront/paging
package paging
