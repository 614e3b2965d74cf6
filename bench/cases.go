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
)

// scripts has the scripts that operations call with one key. Both read one key with its hash tag, but the second one builds
// the name from an argument.
var scripts = map[operation]string{
	opScript:          "return redis.call('GET', KEYS[1])",
	opScriptBuildsKey: "return redis.call('GET', KEYS[1] .. ':' .. ARGV[1])",
}

// mgetKeys is the number of keys in one MGET.
const mgetKeys = 10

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
	if n >= 1024 {
		return fmt.Sprintf("%d KiB", n/1024)
	}
	return fmt.Sprintf("%d B", n)
}

// keySpace returns the number of keys for a load whose values have the given size in bytes. There are enough keys to use
// all servers evenly, but not more than fit into memory.
func keySpace(size int) int {
	switch {
	case size >= 64<<10:
		return 2000
	case size >= 1<<10:
		return 50000
	}
	return 100000
}

// pipelines has the pipeline lengths that the comparison measures. The length of a pipeline is the number of commands that
// a client sends at a time.
var pipelines = []int{1, 16, 100}

// comparisonCases returns a case for each combination of value size, number of clients, pipeline length and command. If a
// case needs more than the given memory, in bytes, it is in the list tooLarge instead.
func comparisonCases(values, clients []int, memory int) (cases, tooLarge []benchCase) {
	for _, size := range values {
		for _, n := range clients {
			for _, pipeline := range pipelines {
				for _, op := range []operation{opGet, opSet} {
					if c := (benchCase{op, pipeline, n, size}); c.memory() <= memory {
						cases = append(cases, c)
					} else {
						tooLarge = append(tooLarge, c)
					}
				}
			}
		}
	}
	return cases, tooLarge
}

// memory estimates how many bytes the pending commands of a case need. Their values are in the buffers of three programs at
// the same time, and twemproxy needs about 20 KiB even for a short command.
func (c benchCase) memory() int { return c.clients * c.pipeline * (20<<10 + 3*c.size) }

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

// abCases returns the cases of a comparison of two builds.
func abCases(quick bool) []benchCase {
	if quick {
		return quickCases()
	}
	return append(quickCases(),
		benchCase{opScript, 1, 50, 64}, benchCase{opScript, 16, 50, 64},
		benchCase{opScriptBuildsKey, 1, 50, 64}, benchCase{opScriptBuildsKey, 16, 50, 64},
		benchCase{opMget, 1, 50, 64}, benchCase{opMget, 16, 50, 64},
		benchCase{opGet, 16, 500, 1 << 10}, benchCase{opSet, 16, 500, 1 << 10})
}

// matching returns the cases whose names contain the given words.
func matching(cases []benchCase, words string) []benchCase {
	return slices.DeleteFunc(cases, func(c benchCase) bool { return !strings.Contains(c.String(), words) })
}
