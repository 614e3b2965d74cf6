package app

import (
	"cmp"
	"runtime/debug"
	"strings"
)

// Version is the version of Ringmain. scripts/build.sh sets it with the linker flag -X. Other builds have the version
// that Go derives from the tag or the commit, or else "devel".
var Version string

func init() {
	if info, ok := debug.ReadBuildInfo(); ok && Version == "" && info.Main.Version != "(devel)" {
		Version = strings.TrimPrefix(info.Main.Version, "v")
	}
	Version = cmp.Or(Version, "devel")
}
