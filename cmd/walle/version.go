package main

import (
	"runtime/debug"
	"strings"
)

// release is the version of this source. Between two releases it ends in -dev.
const release = "v0.12.0-dev"

// version returns the version that Go has derived from a tag. Without one, it returns release, with the commit's time
// and hash if they are known. The time comes first, so that a package manager takes a later commit for an upgrade.
func version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok || !strings.HasPrefix(info.Main.Version, "v") {
		return release
	}
	if untagged, ok := strings.CutPrefix(info.Main.Version, "v0.0.0-"); ok {
		return release + "+" + strings.NewReplacer("-", ".", "+", ".").Replace(untagged)
	}
	return info.Main.Version
}
