package config

import (
	"maps"
	"os"
	"slices"
)

// LoadPool is Load for a command that only logs in on the servers of one pool. It leaves the other pools out, with their errors,
// because their secrets may only be available to the running Ringmain. No proxy can run with the result.
func LoadPool(path, pool string) (*Config, error) {
	data, err := ReadFile(path)
	if err != nil {
		return nil, err
	}
	c, d := decodeFile(data)
	d.onlyPool = pool
	return d.finish(c, path, os.DirFS("/"))
}

// LoadQuorums is like LoadPool, for a command that only logs in on the servers of quorums. It leaves all pools out.
func LoadQuorums(path string) (*Config, error) { return LoadPool(path, noPool) }

// noPool is no valid name of a pool.
const noPool = " "

// dropOtherPools does that part of LoadPool. If the decoder has given up, the wanted pool may have errors that are not listed.
func (d *decoder) dropOtherPools(c *Config) {
	if d.onlyPool == "" || d.gaveUp() {
		return
	}
	maps.DeleteFunc(c.Pools, func(name string, _ *Pool) bool { return name != d.onlyPool })
	d.problems = slices.DeleteFunc(d.problems, func(f Problem) bool {
		return f.Path != "pools" && within(f.Path, "pools") && !within(f.Path, join("pools", d.onlyPool))
	})
}
