package app

import (
	"os"
	"runtime/debug"

	"ringmain/internal/config"
)

// limitMemory sets Go's soft memory limit. When the process comes close to this limit, Go collects
// garbage more often. Without this limit, the process could use more memory than its cgroup
// permits, and the kernel would kill it. The limit applies to the whole process.
func (a *App) limitMemory() {
	cgroup, limited := config.CgroupMemory()
	if limit, ok := goMemoryLimit(os.Getenv("GOMEMLIMIT"), cgroup, limited); ok {
		debug.SetMemoryLimit(limit)
		a.log.Debug("Go's memory limit is set", "bytes", limit, "cgroup", cgroup)
	}
}

// goMemoryLimit returns nine tenths of the cgroup's limit, in bytes. The rest is for memory that Go
// does not count, such as the program itself and buffers of the kernel. It returns false if the
// cgroup has no limit, or if the environment variable GOMEMLIMIT is set.
func goMemoryLimit(environment string, cgroup config.Size, limited bool) (int64, bool) {
	if environment != "" || !limited {
		return 0, false
	}
	return int64(cgroup - cgroup/10), true
}
