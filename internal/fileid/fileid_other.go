//go:build !linux && !darwin

package fileid

// Of returns the ID of a file, which is empty on this system.
func Of(string) (ID, error) { return ID{}, nil }
