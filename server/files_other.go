//go:build !unix

package server

import "math"

// openFiles returns how many files this process may open. This operating system sets no limit.
func openFiles() int { return math.MaxInt32 }
