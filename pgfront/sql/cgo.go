//go:build !cgo

package sql

// PostgreSQL's parser is written in C. Without cgo, the build fails on this undefined name, which explains the
// problem.
var _ = WALLE_needs_a_C_compiler_in_PATH_and_CGO_ENABLED_not_0
