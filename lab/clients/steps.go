package main

import (
	"bufio"
	"crypto/sha1"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/testkit/tier"
)

// stepRunner runs the steps of a client library.
type stepRunner struct {
	input    *bufio.Reader                                // answers from the test that started this program
	sharded  bool                                         // whether the keys are on several servers
	connect  func(timeout time.Duration) (library, error) // creates a client
	c, other library                                      // two clients
}

func newStepRunner(name, addr string, sharded bool) *stepRunner {
	return &stepRunner{input: bufio.NewReader(os.Stdin), sharded: sharded, connect: func(timeout time.Duration) (library, error) {
		return libraries[name](addr, timeout)
	}}
}

func (p *stepRunner) run(step string) { steps[step](p) }

var steps = map[string]func(*stepRunner){
	"connect":   (*stepRunner).connecting,
	"values":    (*stepRunner).values,
	"pipeline":  (*stepRunner).pipeline,
	"mebibytes": (*stepRunner).mebibytes,
	"many":      (*stepRunner).manyKeys,
	"multi":     (*stepRunner).multi,
	"watch":     (*stepRunner).watch,
	"block":     (*stepRunner).block,
	"pubsub":    (*stepRunner).pubsub,
	"scan":      (*stepRunner).scan,
	"script":    (*stepRunner).script,
	"errors":    (*stepRunner).errors,
	"cache":     (*stepRunner).cache,
	"killed":    (*stepRunner).killed,
	"restarted": (*stepRunner).restarted,
}

// connecting creates two clients, and checks which version of RESP they use.
func (p *stepRunner) connecting() {
	p.c, p.other = must(p.connect(0)), must(p.connect(0))
	same[any]("PONG")(p.c.do("PING"))
	if info := describe(must(p.c.do("CLIENT", "INFO"))); !strings.Contains(info, " resp="+p.c.protocol()+" ") &&
		!strings.Contains(info, " resp="+p.c.protocol()+"\n") {
		panic(info)
	}
}

// values checks that the library can write and read a string with every possible byte, and a hash. It also reads a
// missing key.
func (p *stepRunner) values() {
	var every strings.Builder
	for i := range 256 {
		every.WriteByte(byte(i))
	}
	same[any]("OK")(p.c.do("SET", "bytes", every.String()))
	same[any](every.String())(p.c.do("GET", "bytes"))
	same[any]("nil")(p.c.do("GET", "nothing"))
	same[any]("2")(p.c.do("HSET", "hash", "a", "1", "b", "2"))
	same[any]("[a 1 b 2]")(p.c.do("HGETALL", "hash"))
}

// pipeline checks that the replies to a long pipeline have the right order.
func (p *stepRunner) pipeline() {
	var commands [][]string
	for i := range 1000 {
		commands = append(commands, []string{"INCR", fmt.Sprint("count", i%10)})
	}
	for i, got := range must(p.c.pipeline(commands)) {
		same[any](strconv.Itoa(i/10+1))(got, nil)
	}
}

// mebibytes reads 1000 values of 1 MiB in one pipeline.
func (p *stepRunner) mebibytes() {
	const different, asked = 8, 1000
	var set, get [][]string
	for i := range different {
		value := strings.Repeat(string(rune('A'+i))+"123456789abcdef", 1<<16)
		set = append(set, []string{"SET", fmt.Sprint("mebibyte", i), value})
	}
	for _, got := range must(p.c.pipeline(set)) {
		same[any]("OK")(got, nil)
	}
	for i := range asked {
		get = append(get, []string{"GET", fmt.Sprint("mebibyte", i%different)})
	}
	c := p.c
	if !tier.IsTorture() { // the default timeouts cover the whole pipeline, and so assert a rate
		c = must(p.connect(2 * time.Minute))
	}
	got := must(c.pipeline(get))
	same[any](strconv.Itoa(asked))(len(got), nil)
	for i, v := range got {
		if text := describe(v); text != set[i%different][2] {
			panic(fmt.Sprintf("value %d has %d bytes and is not what was set", i, len(text)))
		}
	}
}

// manyKeys writes 200 keys with one MSET, and reads them with one MGET.
func (p *stepRunner) manyKeys() {
	set, keys, want := []string{"MSET"}, []string{}, []any{}
	for i := range 200 {
		keys, want = append(keys, fmt.Sprint("{many}", i)), append(want, fmt.Sprint("value", i))
		if !p.c.needsTags() {
			keys[i] = fmt.Sprint("many", i)
		}
		set = append(set, keys[i], fmt.Sprint("value", i))
	}
	same[any]("OK")(p.c.do(set...))
	same[any](describe(append(want, nil)))(p.c.mget(append(keys, "{many}none")...))
}

func (p *stepRunner) multi() {
	got, err := p.c.multi([][]string{
		{"SET", "{m}a", "1"}, {"INCR", "{m}a"}, {"LPUSH", "{m}l", "x", "y"}, {"LRANGE", "{m}l", "0", "-1"},
	})
	same[any]("[OK 2 2 [y x]]")(got, err)
}

// watch checks that a transaction is not executed if another client has changed the watched key.
func (p *stepRunner) watch() {
	same[any]("OK")(p.c.do("SET", "{w}a", "1"))
	interfere := func() { same[any]("OK")(p.other.do("SET", "{w}a", "2")) }
	same[bool]("true")(p.c.watch("{w}a", interfere, "SET", "{w}b", "lost"))
	same[any]("0")(p.c.do("EXISTS", "{w}b"))
	same[bool]("false")(p.c.watch("{w}a", func() {}, "SET", "{w}b", "won"))
	same[any]("won")(p.c.do("GET", "{w}b"))
}

// block checks that BLPOP returns an element from a list, and null after its timeout.
func (p *stepRunner) block() {
	ask("push", "queue", "work")
	same[any]("[queue work]")(p.c.blpop("queue", 20))
	same[any]("nil")(p.c.blpop("queue", 1))
}

// pubsub checks that messages arrive for a channel and for a pattern, but only until the subscriptions end.
func (p *stepRunner) pubsub() {
	messages := make(chan string, 100)
	stop := must(p.c.subscribe("channel", "patt*", func(channel, text string) { messages <- channel + " " + text }))
	receives := func(want string) {
		select {
		case got := <-messages:
			same[any](want)(got, nil)
		case <-time.After(20 * time.Second):
			panic("no message " + want)
		}
	}
	ask("publish", "channel", "first")
	receives("channel first")
	ask("match", "pattern", "second")
	receives("pattern second")
	same[any]("1")(p.other.do("PUBLISH", "channel", "third"))
	receives("channel third")
	same[any]("1")(p.other.do("PUBLISH", "pattern", "fourth"))
	receives("pattern fourth")
	stop()
	for _, channel := range []string{"channel", "pattern"} {
		untilTrue("nobody is subscribed", func() bool {
			return describe(must(p.other.do("PUBLISH", channel, "late"))) == "0"
		})
	}
	for len(messages) > 0 {
		if got := <-messages; !strings.HasSuffix(got, " late") {
			panic("a message after the end of the subscription: " + got)
		}
	}
}

// untilTrue waits until a condition is true. After 20 seconds, the step fails.
func untilTrue(what string, condition func() bool) {
	for end := time.Now().Add(20 * time.Second); !condition(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(end) {
			panic("timeout: " + what)
		}
	}
}

// scan checks that SCAN finds all of 1000 keys.
func (p *stepRunner) scan() {
	var commands [][]string
	missing := map[string]bool{}
	for i := range 1000 {
		key := fmt.Sprint("scan", i)
		missing[key] = true
		commands = append(commands, []string{"SET", key, ""})
	}
	must(p.c.pipeline(commands))
	for _, key := range must(p.c.scan("scan*")) {
		delete(missing, key)
	}
	same[any]("0")(len(missing), nil)
}

// script checks EVAL, EVALSHA and the library's own method for scripts.
func (p *stepRunner) script() {
	const double = "return {KEYS[1], tonumber(ARGV[1]) * 2}"
	digest := fmt.Sprintf("%x", sha1.Sum([]byte(double)))
	p.refused(os.Getenv("NOSCRIPT"), "EVALSHA", digest, "1", "s", "21")
	same[any]("[s 42]")(p.c.do("EVAL", double, "1", "s", "21"))
	same[any]("[s 8]")(p.c.do("EVALSHA", digest, "1", "s", "4"))
	same[any]("5")(p.c.script("return redis.call('INCRBY', KEYS[1], ARGV[1])", "s", "5"))
}

// refused sends a command that the server must refuse. The step fails unless the library returns a
// server error with the text want.
func (p *stepRunner) refused(want string, words ...string) {
	_, err := p.c.do(words...)
	if err == nil || !p.c.isServerError(err) {
		panic(fmt.Sprintf("%s: %T %v", words[0], err, err))
	}
	// One of the libraries removes "ERR " from the text.
	if got := strings.TrimPrefix(err.Error(), "ERR "); got != strings.TrimPrefix(want, "ERR ") {
		panic(fmt.Sprintf("%s: %q, want %q", words[0], got, want))
	}
}

// errors checks that the library returns the server's errors. If the keys are on several servers, some of the RENAMEs
// must fail.
func (p *stepRunner) errors() {
	same[any]("OK")(p.c.do("SET", "string", "x"))
	p.refused("WRONGTYPE Operation against a key holding the wrong kind of value", "LPUSH", "string", "y")
	p.refused("ERR unknown command 'NOSUCH', with args beginning with: 'x' ", "NOSUCH", "x")
	p.refused("ERR value is not an integer or out of range", "INCR", "string")
	p.refused("ERR wrong number of arguments for 'get' command", "GET", "a", "b")
	crossed := 0
	for i := range 50 {
		same[any]("OK")(p.c.do("SET", fmt.Sprint("from", i), "x"))
		if _, err := p.c.do("RENAME", fmt.Sprint("from", i), fmt.Sprint("to", i)); err != nil {
			if !strings.HasPrefix(err.Error(), "CROSSSLOT Keys in request don't hash to the same slot") {
				panic(err)
			}
			crossed++
		}
	}
	same[bool](strconv.FormatBool(p.sharded))(crossed > 0, nil)
	same[any]("x")(p.c.do("GET", "string"))
}

// cache checks that the library reads a value from its own memory, until another client changes the value.
func (p *stepRunner) cache() {
	c := p.c.(cacher)
	for i := range 20 {
		key := fmt.Sprint("cached", i)
		same[any]("OK")(p.other.do("SET", key, "old"))
		for k := range 2 {
			value, hit, err := c.get(key)
			same[any]("old")(value, err)
			same[bool](strconv.FormatBool(k == 1))(hit, nil)
		}
		p.askAndWait("write", key, "new") // the test changes the value directly on the server that has the key
		untilTrue("the value is invalidated", func() bool {
			value, _, err := c.get(key)
			return must(value, err) == "new"
		})
	}
}

// askAndWait asks the test that started this program to do something, and waits until the test has done it.
func (p *stepRunner) askAndWait(words ...string) {
	ask(words...)
	same[any]("done\n")(p.input.ReadString('\n'))
}

// killed checks that the library reconnects after the server has closed the library's connections.
func (p *stepRunner) killed() {
	before := must(strconv.Atoi(describe(must(p.other.do("CLIENT", "ID")))))
	p.askAndWait("kill")
	untilTrue("the library has a new connection", func() bool {
		id, err := p.c.do("CLIENT", "ID")
		return err == nil && must(strconv.Atoi(describe(id))) > before
	})
	p.worksAgain()
}

// restarted checks that the library reconnects after a restart of the server.
func (p *stepRunner) restarted() {
	p.askAndWait("restart")
	p.worksAgain()
	// If the library has several connections, it may not have noticed yet that the others are closed as well.
	untilTrue("reads succeed again", func() bool {
		got, err := p.c.do("GET", "again")
		return err == nil && describe(got) == "yes"
	})
}

// worksAgain repeats a command until the library has reconnected by itself.
func (p *stepRunner) worksAgain() {
	untilTrue("the library reconnects", func() bool {
		got, err := p.c.do("SET", "again", "yes")
		return err == nil && describe(got) == "OK"
	})
}
