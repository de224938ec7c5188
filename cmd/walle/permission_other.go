//go:build !unix

package main

// explainDenied returns err: files have no numbered owners here.
func explainDenied(err error) error { return err }
