package integration

import (
	"os"
	"slices"
	"strings"
	"testing"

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
	// threeServers is a Ringmain with one pool of three servers, over which it scatters all keys.
	threeServers entrance = iota
	// spreadPool is the first example of docs/applications.md: three servers, with spread.
	spreadPool
	// routedListener and jobsListener are the listeners in its second example.
	routedListener
	jobsListener
)

var frameworks = map[string]framework{
	"rq":            {program: rq, via: routedListener, steps: []string{"work"}, long: []string{"delay", "stop"}},
	"rq, for jobs":  {program: rq, via: jobsListener, long: []string{"work", "delay", "stop"}},
	"rq, scattered": {program: rq, steps: []string{"refused"}},
	"rq, spread":    {program: rq, via: spreadPool, long: []string{"work", "delay", "stop", "refused"}},

	"celery":            {program: celery("defaults"), via: jobsListener, steps: []string{"work"}, long: []string{"periodic", "killed"}},
	"celery, hash tag":  {program: celery("tags"), long: []string{"refused", "work", "periodic", "killed"}},
	"celery, routes":    {program: celery("tags"), via: routedListener, long: []string{"refused", "work"}},
	"celery, scattered": {program: celery("defaults"), steps: []string{"refused"}},
	"celery, spread":    {program: celery("defaults"), via: spreadPool, long: []string{"refused", "work", "periodic", "killed"}},

	"sidekiq":            {program: sidekiq, via: jobsListener, steps: []string{"work"}, long: []string{"stop"}},
	"sidekiq, scattered": {program: sidekiq, steps: []string{"refused"}},
	"sidekiq, spread":    {program: sidekiq, via: spreadPool, long: []string{"work", "stop", "refused"}},

	"bullmq":            {program: node("bullmq.js", "defaults"), via: jobsListener, long: bullSteps},
	"bullmq, hash tag":  {program: node("bullmq.js", "tags"), steps: bullSteps},
	"bullmq, scattered": {program: node("bullmq.js", "defaults"), steps: []string{"refused"}},
	"bullmq, spread":    {program: node("bullmq.js", "defaults"), via: spreadPool, long: bullSteps},

	"asynq":         {program: golang("asynq"), steps: []string{"work", "cancel"}, long: []string{"group", "periodic"}},
	"asynq, spread": {program: golang("asynq"), via: spreadPool, steps: []string{"work", "cancel"}, long: []string{"group", "periodic"}},

	"redsync":         {program: golang("redsync"), steps: lockSteps},
	"redsync, spread": {program: golang("redsync"), via: spreadPool, steps: lockSteps},

	"django":         {program: django("defaults"), steps: djangoSteps},
	"django, shards": {program: django("shards"), steps: djangoSteps},
	"django, spread": {program: django("defaults"), via: spreadPool, steps: djangoSteps},

	"channels, pubsub":         {program: djangoChannels("pubsub"), steps: []string{"groups"}},
	"channels":                 {program: djangoChannels("lists"), via: jobsListener, steps: []string{"groups"}},
	"channels, scattered":      {program: djangoChannels("lists"), steps: []string{"refused"}},
	"channels, spread":         {program: djangoChannels("lists"), via: spreadPool, steps: []string{"groups"}},
	"channels, pubsub, spread": {program: djangoChannels("pubsub"), via: spreadPool, steps: []string{"groups"}},

	"laravel, spread":  {program: interpreted("/usr/bin/php", "php/laravel.php"), via: spreadPool, steps: []string{"acquire", "many", "release"}},
	"redis-py, spread": {program: interpreted("/usr/bin/python3", "python/steps.py"), via: spreadPool, steps: []string{"default_pipeline"}},
}

var (
	rq      = interpreted("/usr/bin/python3", "python/rqjobs.py", "defaults")
	sidekiq = interpreted("/usr/bin/ruby", "ruby/sidekiqjobs.rb", "defaults")

	bullSteps   = []string{"refused", "work", "flow", "emptied", "periodic", "stalled", "limited"}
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
	page, err := os.ReadFile("../docs/applications.md")
	if err != nil {
		t.Fatal(err)
	}
	examples := strings.Split(string(page), "```yaml\n")[1:]
	example, _, _ := strings.Cut(pick(f.via == spreadPool, "listeners: [127.0.0.1:6380]\n"+examples[0], examples[1]), "```")
	r := startFrom(t, strings.NewReplacer(
		"127.0.0.1:6380", "'127.0.0.1:0'", "127.0.0.1:6381", "'127.0.0.1:0'",
		"10.0.0.1:6379", redis[0].Addr(), "10.0.0.2:6379", redis[1].Addr(), "10.0.0.3:6379", redis[2].Addr(), "10.0.0.4:6379", redis[3].Addr(),
	).Replace(example))
	if f.via == jobsListener {
		r.addr = r.addrs[1]
	}
	eventually(t, "the proxy serves all keys", func() bool { return dial(t, r.addr).do("DBSIZE") == ":0\r\n" })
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

func TestFrameworkProgramsPassOnRedis(t *testing.T) {
	tier.Torture(t, "takes long")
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
	tier.Variant(t, "further clients")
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
	t.Run("two proxies with spread", func(t *testing.T) {
		first, second := start(t, servers(redis...), spreadingCache, loops(2)), start(t, servers(redis...), spreadingCache)
		clientTarget{inside: first}.try(t, program(t, second.Addr()), steps)
	})
}

// To invalidate a tag, a script deletes items that it has not declared. Symfony deletes them itself if the script is refused.
func TestSymfonyCacheWithTagsWorksAsOnOneRedis(t *testing.T) {
	t.Parallel()
	program, steps := interpreted("/usr/bin/php", "php/symfony.php")(t), []string{"sets", "versions"}
	redis := startRedis(t, 3)
	t.Run("one Redis", func(t *testing.T) { clientTarget{Server: redis[0]}.try(t, program, steps) })
	t.Run("three servers", func(t *testing.T) {
		clientTarget{inside: start(t, servers(redis...)), sharded: true}.try(t, program, steps)
	})
	for name, settings := range map[string]string{
		"its keys stay together": spreadCache,
		"its keys are spread":    "spread: ['sets:', 'versions:'], strict_keys: true",
	} {
		t.Run(name, func(t *testing.T) {
			clientTarget{inside: startFrom(t, keysConfig(startRedis(t, 3), settings))}.try(t, program, steps)
		})
	}
}

func TestImitatedJavaFrameworksWorkWithSpread(t *testing.T) {
	const spring, redisson = "the start of Spring Session", "the commands of Redisson"
	st := newSceneTest(t, 3, spreadingCache, allowConfigSet)
	for range 20 { // ids that are also small integers in replies would be mistaken for them
		dial(t, st.reference.Addr()).do("PING")
	}
	st.play(t, spring, configSetScenes[spring])
	st.play(t, redisson, otherRedirectScenes[redisson])
}
