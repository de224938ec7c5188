package main

import (
	"runtime/debug"
	"strings"
)

// release is the version of this source. Between two releases it ends in -dev.
const release = "v0.7.0-dev"

// version returns the version that Go has derived from a tag. Without one, it returns release, and the commit if that
// is known.
func version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok || !strings.HasPrefix(info.Main.Version, "v") {
		return release
	}
	if untagged, ok := strings.CutPrefix(info.Main.Version, "v0.0.0-"); ok {
		_, commit, _ := strings.Cut(untagged, "-")
		return release + "+" + strings.ReplaceAll(commit, "+", ".")
	}
	return info.Main.Version
}
