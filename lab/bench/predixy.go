package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ringmain/internal/testkit/redistest"
)

// predixyProgram returns a program that runs predixy in front of the given servers. predixy uses a single thread, like
// the other proxies.
func predixyProgram(binary string, nodes []string) redistest.Program {
	return redistest.Program{
		Name: fmt.Sprintf("predixy (%s)", binary), Path: binary,
		Missing: fmt.Sprintf("predixy: %s is not an executable file; check -predixy or PREDIXY", binary),
		Args: func(port int, dir string) ([]string, error) {
			file := filepath.Join(dir, "predixy.conf")
			return []string{file}, os.WriteFile(file, []byte(predixyConfig(port, nodes)), 0o600)
		},
		Ready: getWorks,
	}
}

// predixyConfig returns the configuration of predixy. Old versions do not accept it, because they only support servers in
// a Redis Cluster or with Sentinel.
func predixyConfig(port int, nodes []string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Name bench\nBind 127.0.0.1:%d\nWorkerThreads 1\n", port)
	b.WriteString("StandaloneServerPool {\n    RefreshMethod fixed\n    Hash crc16\n    Distribution modula\n")
	for i, node := range nodes {
		fmt.Fprintf(&b, "    Group shard%d {\n        + %s\n    }\n", i, node)
	}
	b.WriteString("}\n")
	return b.String()
}

// getWorks reads a key through the proxy at addr, and returns nil if this works.
func getWorks(ctx context.Context, addr string) error {
	deadline, _ := ctx.Deadline()
	c, err := redistest.Dial(addr, time.Until(deadline))
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Do("GET", "ready")
	return err
}
