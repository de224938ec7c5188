// Package retention trims streams by their options retention and retention_bytes. docs/concepts.md explains the terms.
//
// Each node makes a pass over its streams every few minutes, and more often while its disk is low (pass.go). A stream
// whose limits or holds have changed, or whose owner approaches its quota, is trimmed without waiting for a pass. Each
// limit is applied in four steps (retention.go):
//
//	choose ─────────▶ hold ──────────────▶ check ─────────────────▶ trim
//	the first entry   for the age only:    in a fresh catalog: the   through the
//	within the limit  keep what consumers  same limits, no new hold, engine, like
//	                  with hold still      and no recovery since     TRIM STREAM
//	                  need (hold.go)
//
// A trim cannot be undone, so any doubt leaves the entries for the next pass. A trim can be repeated safely, so the
// members need not agree on which of them trims. Usually the first connected member does.
//
// The system stream has no such options. Package catalog trims it, as far as the catalog is saved.
//
// To test it: go test ./control/retention
package retention
