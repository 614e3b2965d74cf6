package integration

import (
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// cacheRequest is a line of JSON for one of the programs clients/*/caches.*, which answers with a cacheReply. Call is one of:
//   - get, set and delete, which call the library once for each key, and getMany, setMany and deleteMany, which use its batches.
//     Both ways of reading return a value or null for each key.
//   - others, which tries the rest of the library on keys that do not exist.
//   - invalidate, for the tag of the first key. The keys NAME.N.… have tag N.
//   - clear.
type cacheRequest struct {
	Library string   `json:"library"`
	Port    int      `json:"port"`
	Call    string   `json:"call"`
	Keys    []string `json:"keys"`
	Value   string   `json:"value"`
}

// cacheReply has what a library has returned, or the error that it has raised, logged or emitted.
type cacheReply struct {
	Result any
	Error  string
}

// startCacheProgram starts a program, which ends with the test. The result sends it a request.
func startCacheProgram(t *testing.T, program []string) func(cacheRequest) cacheReply {
	cmd, stderr := exec.CommandContext(t.Context(), program[0], program[1:]...), &logBuffer{}
	cmd.Stderr = stderr
	in, err := cmd.StdinPipe()
	succeed(t, err)
	out, err := cmd.StdoutPipe()
	succeed(t, err)
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v: run make deps", err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	replies := json.NewDecoder(out)
	return func(request cacheRequest) (reply cacheReply) {
		t.Helper()
		_ = json.NewEncoder(in).Encode(request) // if the program has ended, its own words say more
		if err := replies.Decode(&reply); err != nil {
			t.Fatalf("%s of %s: %v; make deps installs the libraries\n%s", request.Call, request.Library, err, stderr.String())
		}
		return reply
	}
}

// comparedCache is a library that makes each call twice: through the next of some sidecars, and to one Redis.
type comparedCache struct {
	t         *testing.T
	name      string
	lacks     []string // calls
	listsTags bool     // it invalidates the items that it finds in the list of a tag
	ask       func(cacheRequest) cacheReply
	sidecars  []*envProxy
	reference *redistest.Server
	calls     int
}

// cacheTags is the number of tags. Each has a dozen keys of each kind.
const cacheTags = 5

// keys returns the keys of a kind that have these tags, or all of them.
func (c *comparedCache) keys(kind string, tags ...int) (keys []string) {
	for i := range 12 * cacheTags {
		if tag := i % cacheTags; len(tags) == 0 || slices.Contains(tags, tag) {
			keys = append(keys, fmt.Sprintf("%s_%s.%d.%d", c.name, kind, tag, i))
		}
	}
	return keys
}

// both makes a call, which must not fail, and returns the results from a sidecar and from Redis.
func (c *comparedCache) both(when, call string, keys []string) (got, want any) {
	c.t.Helper()
	c.calls++
	var results []any
	for _, server := range []*redistest.Server{c.sidecars[c.calls%len(c.sidecars)].Server, c.reference} {
		reply := c.ask(cacheRequest{c.name, server.Port(), call, keys, fmt.Sprint("value ", c.calls)})
		if reply.Error != "" {
			c.t.Fatalf("%s, %s of %s fails on %s: %s", when, call, c.name, server.Addr(), reply.Error)
		}
		results = append(results, reply.Result)
	}
	return results[0], results[1]
}

// same makes a call, if the library has it, and checks that its result is that of one Redis.
func (c *comparedCache) same(when, call string, keys []string) {
	c.t.Helper()
	if slices.Contains(c.lacks, call) {
		return
	}
	if got, want := c.both(when, call, keys); !reflect.DeepEqual(got, want) {
		c.t.Fatalf("%s, %s of %s returns\n%v\nbut on one Redis\n%v", when, call, c.name, got, want)
	}
}

// work overwrites, deletes and invalidates values. It leaves some with their new values, and the others missing.
func (c *comparedCache) work(when string) {
	c.t.Helper()
	all := c.keys("item")
	if c.listsTags { // a list may have been forgotten, and saving an item again does not put it back there
		c.both(when, "deleteMany", all)
	}
	for _, step := range []struct {
		call string
		keys []string
	}{
		{"setMany", all}, {"set", all[:10]}, {"deleteMany", all[5:25]}, {"delete", all[20:30]}, {"setMany", all[8:16]},
		{"invalidate", c.keys("item", 0)}, {"set", all[:1]}, {"invalidate", c.keys("item", 1)},
	} {
		c.same(when, step.call, step.keys)
		c.same(when+" and after "+step.call, "getMany", all)
	}
	c.same(when, "get", all)
	c.both(when, "deleteMany", c.keys("other", 2)) // some may be forgotten
	c.same(when, "others", c.keys("other", 2))
}

// recall checks that each key which work has left is as on one Redis, or forgotten. It returns the numbers of values of both kinds.
func (c *comparedCache) recall(when string) (kept, forgotten int) {
	c.t.Helper()
	keys := c.keys("item")
	got, want := c.both(when, "getMany", keys)
	for i, key := range keys {
		switch got, want := got.([]any)[i], want.([]any)[i]; {
		case got != nil && got != want:
			c.t.Errorf("%s, %s is %v, but on one Redis %v", when, key, got, want)
		case got != nil:
			kept++
		case want != nil:
			forgotten++
		}
	}
	return kept, forgotten
}

// storesNothing checks that the library cannot save items through a sidecar that refuses its lists of tags.
func (c *comparedCache) storesNothing(p *envProxy) {
	c.t.Helper()
	keys := c.keys("item", 0)
	saved := c.ask(cacheRequest{c.name, p.Port(), "setMany", keys, "old"})
	read := c.ask(cacheRequest{c.name, p.Port(), "getMany", keys, ""})
	if !strings.Contains(saved.Error, "maxmemory-policy") || read.Error != "" || slices.Contains(read.Result.([]any), any("old")) {
		c.t.Errorf("%s saves with %+v, and reads %+v", c.name, saved, read)
	}
}

// clear fills the cache, and empties it.
func (c *comparedCache) clear(when string) {
	c.t.Helper()
	for _, call := range []string{"setMany", "clear", "getMany"} {
		c.same(when, call, c.keys("item"))
	}
}

func TestCacheLibrariesGetTheResultsOfOneRedisThroughSidecars(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startPlainSidecars(t)
	variables := maps.Clone(s.sidecars[0].variables)
	delete(variables, "RINGMAIN_REROUTE") // so this one learns it from the plan
	s.sidecars = append(s.sidecars, startEnvProxy(t, variables))
	variables["RINGMAIN_MAY_FORGET"] = misfit.SymfonyTags
	forgetful := startEnvProxy(t, variables)
	s.sidecars = append(s.sidecars, forgetful)
	s.recover()

	python := startCacheProgram(t, interpreted(redistest.Fetched("django-4/python"), "python/caches.py")(t))
	php := startCacheProgram(t, interpreted("/usr/bin/php", "php/caches.php")(t))
	javaScript := startCacheProgram(t, node("caches.js")(t))
	libraries := []*comparedCache{
		{name: "Django", ask: python, lacks: []string{"invalidate"}},
		{name: "dogpile", ask: python, lacks: []string{"invalidate", "clear"}},
		{name: "Laravel", ask: php, lacks: []string{"invalidate"}},
		{name: "LaravelTags", ask: php, lacks: []string{"others", "clear"}},
		{name: "SymfonySets", ask: php, listsTags: true},
		{name: "SymfonyVersions", ask: php},
		{name: "Keyv", ask: javaScript, lacks: []string{"invalidate"}},
		{name: "CacheManager", ask: javaScript, lacks: []string{"invalidate"}},
	}
	reference := startRedis(t, 1)[0]
	for _, c := range libraries {
		if c.t, c.sidecars, c.reference = t, s.sidecars, reference; c.listsTags {
			c.storesNothing(s.sidecars[0])
			c.sidecars = []*envProxy{forgetful}
		}
		c.work("at the start")
	}
	// use goes on after a server has failed or returned. A clear can concern all libraries, so none works before the last one.
	use := func(when string, clears bool) {
		t.Helper()
		kept, forgotten := 0, 0
		for _, c := range libraries {
			k, f := c.recall(when)
			kept, forgotten = kept+k, forgotten+f
		}
		if kept == 0 || forgotten == 0 {
			t.Errorf("%s, %d values are kept and %d forgotten, so the test proves little", when, kept, forgotten)
		}
		if clears {
			for _, c := range libraries {
				c.clear(when)
			}
		}
		for _, c := range libraries {
			c.work(when)
		}
	}

	succeed(t, s.cache[0].Stop())
	use("during a hang", false)
	succeed(t, s.cache[0].Continue())
	s.recover()
	use("after a hang", true)

	_, err := s.cache[1].Do("SAVE") // so that it returns with old values
	succeed(t, err)
	s.cache[1].Kill()
	use("during a crash", true)
	succeed(t, s.cache[1].Restart())
	s.recover()
	use("after a crash", false)
}
