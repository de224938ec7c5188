//go:build !unix

package main

// checkOwner returns nil: there is no root here.
func checkOwner(string) error { return nil }
