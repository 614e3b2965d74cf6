package integration

import (
	"os"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// framework is a library that keeps jobs or a cache in Redis. A program in the folder clients tests it. The program's
// first argument names its settings.
type framework struct {
	program func(t *testing.T) []string
	via     entrance
	steps   []string // always run
	long    []string // run only by `make torture`
}

// entrance is what a framework connects to.
type entrance int

const (
	// threeServers is a Ringmain with one pool of three servers.
	threeServers entrance = iota
	// routedListener and jobsListener are the listeners in the example of docs/compatibility.md.
	routedListener
	jobsListener
)

var frameworks = map[string]framework{
	"rq":           {program: rq, via: routedListener, steps: []string{"work"}, long: []string{"delay", "stop"}},
	"rq, for jobs": {program: rq, via: jobsListener, long: []string{"work", "delay", "stop"}},
	"rq, spread":   {program: rq, steps: []string{"refused"}},

	"celery":           {program: celery("defaults"), via: jobsListener, steps: []string{"work"}, long: []string{"periodic", "killed"}},
	"celery, hash tag": {program: celery("tags"), long: []string{"refused", "work", "periodic", "killed"}},
	"celery, routes":   {program: celery("tags"), via: routedListener, long: []string{"refused", "work"}},
	"celery, spread":   {program: celery("defaults"), steps: []string{"refused"}},

	"sidekiq":         {program: sidekiq, via: jobsListener, steps: []string{"work"}, long: []string{"stop"}},
	"sidekiq, spread": {program: sidekiq, steps: []string{"refused"}},

	"bullmq":           {program: node("bullmq.js", "defaults"), via: jobsListener, long: bullSteps},
	"bullmq, hash tag": {program: node("bullmq.js", "tags"), steps: bullSteps},
	"bullmq, spread":   {program: node("bullmq.js", "defaults"), steps: []string{"refused"}},

	"asynq": {program: golang("asynq"), steps: []string{"work", "cancel"}, long: []string{"group", "periodic"}},

	"redsync": {program: golang("redsync"), steps: lockSteps},

	"django":         {program: django("defaults"), steps: djangoSteps},
	"django, shards": {program: django("shards"), steps: djangoSteps},

	"channels, pubsub": {program: djangoChannels("pubsub"), steps: []string{"groups"}},
	"channels":         {program: djangoChannels("lists"), via: jobsListener, steps: []string{"groups"}},
	"channels, spread": {program: djangoChannels("lists"), steps: []string{"refused"}},
}

var (
	rq      = interpreted("/usr/bin/python3", "python/rqjobs.py", "defaults")
	sidekiq = interpreted("/usr/bin/ruby", "ruby/sidekiqjobs.rb", "defaults")

	bullSteps   = []string{"refused", "work", "flow", "periodic", "stalled", "limited"}
	djangoSteps = []string{"refused", "work", "sessions"}
)

func celery(settings string) func(*testing.T) []string {
	return interpreted("/usr/bin/python3", "python/celeryjobs.py", settings)
}

func django(settings string) func(*testing.T) []string {
	return interpreted("/usr/bin/python3", "python/djangocache.py", settings)
}

func djangoChannels(layer string) func(*testing.T) []string {
	return interpreted("/usr/bin/python3", "python/djangochannels.py", layer)
}

func (f framework) stepsNow() []string {
	if torture() {
		return slices.Concat(f.steps, f.long)
	}
	return f.steps
}

// target starts servers and a Ringmain for a framework.
func (f framework) target(t *testing.T) clientTarget {
	redis := startRedis(t, 4)
	if f.via == threeServers {
		return clientTarget{inside: start(t, servers(redis[:3]...)), nodes: redis, sharded: true}
	}
	page, err := os.ReadFile("../docs/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(page), "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	r := startFrom(t, strings.NewReplacer(
		"127.0.0.1:6380", "'127.0.0.1:0'", "127.0.0.1:6381", "'127.0.0.1:0'",
		"10.0.0.1:6379", redis[0].Addr(), "10.0.0.2:6379", redis[1].Addr(), "10.0.0.3:6379", redis[2].Addr(), "10.0.0.4:6379", redis[3].Addr(),
	).Replace(example))
	if f.via == jobsListener {
		r.addr = r.addrs[1]
	}
	return clientTarget{inside: r, nodes: redis}
}

// The frameworks run in parallel: most of the time they wait for their own timers.
func TestFrameworksRunTheirJobs(t *testing.T) {
	tier.All(t, "needs other languages")
	for name, f := range frameworks {
		if steps := f.stepsNow(); len(steps) > 0 {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				f.target(t).try(t, f.program(t), steps)
			})
		}
	}
}

// Only `make torture` runs this test.
func TestFrameworkProgramsPassOnRedis(t *testing.T) {
	if !torture() {
		return
	}
	for name, f := range frameworks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redis := redistest.Start(t)
			clientTarget{Server: redis, nodes: []*redistest.Server{redis}}.try(t, f.program(t), f.stepsNow())
		})
	}
}

// socket.io asks PUBSUB NUMSUB how many instances there are, and waits for that many answers.
func TestSocketIOOnTwoProxiesWorksAsOnOneRedis(t *testing.T) {
	tier.All(t, "needs other languages")
	t.Parallel()
	program := func(t *testing.T, second string) []string {
		_, port := hostPort(second)
		return node("socketio.js", port)(t)
	}
	steps := []string{"node-redis", "ioredis", "sharded"}
	redis := startRedis(t, 3)
	t.Run("one Redis", func(t *testing.T) {
		clientTarget{Server: redis[0]}.try(t, program(t, redis[0].Addr()), steps)
	})
	t.Run("two proxies", func(t *testing.T) {
		first, second := start(t, servers(redis...), loops(2)), start(t, servers(redis...), loops(1))
		clientTarget{inside: first, sharded: true}.try(t, program(t, second.Addr()), steps)
	})
}

// To invalidate a tag, a script deletes items that it has not declared. Symfony deletes them itself if the script is refused.
func TestSymfonyCacheWithTagsWorksAsOnOneRedis(t *testing.T) {
	t.Parallel()
	program, steps := interpreted("/usr/bin/php", "php/symfony.php")(t), []string{"sets", "versions"}
	redis := startRedis(t, 3)
	t.Run("one Redis", func(t *testing.T) { clientTarget{Server: redis[0]}.try(t, program, steps) })
	t.Run("three servers", func(t *testing.T) {
		r := start(t, servers(redis...), func(c *config.Config) { mainPool(c).StrictKeys = true })
		clientTarget{inside: r, sharded: true}.try(t, program, steps)
	})
}
