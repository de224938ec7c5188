//go:build !unix

package server

// CheckOwner returns nil, because this operating system has no root user.
func CheckOwner(string) error { return nil }
