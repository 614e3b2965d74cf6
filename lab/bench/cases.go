package main

import (
	"fmt"
	"slices"
	"strings"
)

// operation is a command that redis-benchmark sends.
type operation string

const (
	opGet             operation = "GET"
	opSet             operation = "SET"
	opMget            operation = "MGET"
	opScript          operation = "EVALSHA KEYS"
	opScriptBuildsKey operation = "EVALSHA ARGV"
	opRare            operation = "STRLEN" // as cheap as GET, but followed by a token, see package backend
)

// scripts has the scripts that operations call with one key. Both read one key with its hash tag, but the second one builds
// the name from an argument.
var scripts = map[operation]string{
	opScript:          "return redis.call('GET', KEYS[1])",
	opScriptBuildsKey: "return redis.call('GET', KEYS[1] .. ':' .. ARGV[1])",
}

// mgetKeys is the number of keys in one MGET.
const mgetKeys = 50

// benchCase is a load that runs on each target.
type benchCase struct {
	op       operation
	pipeline int
	clients  int
	size     int // the size of a value, in bytes
}

func (c benchCase) String() string {
	return fmt.Sprintf("%s P=%d c=%d %s", c.op, c.pipeline, c.clients, sizeName(c.size))
}

func sizeName(n int) string {
	if n >= 1<<20 {
		return fmt.Sprintf("%d MiB", n>>20)
	}
	if n >= 1024 {
		return fmt.Sprintf("%d KiB", n/1024)
	}
	return fmt.Sprintf("%d B", n)
}

// mostKeys limits the keys of a load. Tests lower it, because storing the keys would take most of their time.
var mostKeys = 100000

// keySpace returns the number of keys for a load whose values have the given size in bytes. There are enough keys to use
// all servers evenly, but not more than fit into memory.
func keySpace(size int) int {
	return min(mostKeys, (64<<20)/size)
}

// comparedLoad is a load of the comparison with other proxies.
type comparedLoad struct {
	benchCase
	title string
}

var comparedLoads = []comparedLoad{
	{benchCase{opGet, 1, 1, 32}, "GET, 1 client"},
	{benchCase{opGet, 1, 50, 32}, "GET, 50 clients"},
	{benchCase{opGet, 1, 1000, 32}, "GET, 1,000 clients"},
	{benchCase{opGet, 16, 50, 32}, "GET, pipelines of 16"},
	{benchCase{opMget, 1, 50, 32}, "MGET of 50 keys"},
	{benchCase{opGet, 16, 50, 4 << 10}, "GET of 4 KiB, pipelines of 16"},
	{benchCase{opGet, 1, 50, 64 << 10}, "GET of 64 KiB"},
	{benchCase{opSet, 1, 50, 64 << 10}, "SET of 64 KiB"},
	{benchCase{opGet, 1, 10, 1 << 20}, "GET of 1 MiB, 10 clients"},
}

// duration returns the duration of a run of this case, as a multiple of the normal duration. With many clients, runs must
// be longer, because the CPU time of a run includes the time to open all connections.
func (c benchCase) duration() int { return 1 + c.clients/500 }

// quickCases returns the cases of a quick comparison of two builds.
func quickCases() []benchCase {
	return []benchCase{
		{opGet, 1, 50, 64}, {opSet, 1, 50, 64},
		{opGet, 16, 50, 64}, {opSet, 16, 50, 64},
	}
}

// replicaCases returns the loads for a node with a replica.
func replicaCases() []benchCase {
	return []benchCase{{opSet, 1, 50, 64}, {opGet, 1, 50, 64}, {opSet, 16, 50, 64}, {opGet, 16, 50, 64}}
}

// spreadCases returns the loads for a pool with the setting spread.
func spreadCases() []benchCase {
	return []benchCase{{opGet, 1, 50, 64}, {opGet, 16, 50, 64}, {opMget, 1, 50, 64}}
}

// abCases returns the cases of a comparison of two builds in a plain pool.
func abCases(quick bool) []benchCase {
	if quick {
		return quickCases()
	}
	cases := []benchCase{
		{opSet, 1, 50, 32}, {opSet, 16, 50, 32},
		{opScript, 1, 50, 32}, {opScript, 16, 50, 32}, {opScriptBuildsKey, 1, 50, 32}, {opScriptBuildsKey, 16, 50, 32},
		{opRare, 1, 50, 32}, {opRare, 16, 50, 32},
	}
	for _, load := range comparedLoads {
		cases = append(cases, load.benchCase)
	}
	return cases
}

// matching returns the cases whose names contain the given words.
func matching[C fmt.Stringer](cases []C, words string) []C {
	return slices.DeleteFunc(cases, func(c C) bool { return !strings.Contains(c.String(), words) })
}
