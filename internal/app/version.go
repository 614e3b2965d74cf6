package app

import (
	"runtime/debug"
	"strings"
)

// release is the number of the release that this tree is, or leads to. scripts/version.sh reads this line.
const release = "0.9.0"

// Version is the version of Ringmain. scripts/build.sh sets it with the linker flag -X. Other builds have the number of the
// release, followed by -dev unless Go has found its tag.
var Version string

func init() {
	if Version != "" {
		return
	}
	Version = release + "-dev"
	if info, ok := debug.ReadBuildInfo(); ok && strings.TrimPrefix(info.Main.Version, "v") == release {
		Version = release
	}
}
