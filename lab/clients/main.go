// Command clients tests Go libraries with their default settings:
//
//	clients LIBRARY HOST PORT sharded|whole STEP...
//	clients sentinel NAME HOST:PORT...
//
// LIBRARY is a client (go-redis, go-redis-cluster, rueidis or redigo), a lock library (redsync or redislock) or the job
// queue asynq. "sharded" means that the keys are on several servers, and "whole" means that one server has all keys.
//
// Each step prints one line, "ok STEP" or "FAIL STEP: reason". The second form counts up the key NAME with rueidis, which asks the
// given sentinels for the master.
package main

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"
)

// library is a client library. Its methods return replies that can be passed to describe.
type library interface {
	// do executes any command. The first word is the name of the command. If the command has a key, the key is the
	// second word.
	do(words ...string) (any, error)
	mget(keys ...string) (any, error)
	// pipeline sends all commands before it waits for a reply.
	pipeline(commands [][]string) ([]any, error)
	multi(commands [][]string) ([]any, error)
	// watch sends WATCH for the key, calls interfere, and then executes one command in a transaction. conflict is true
	// if another client has changed the key, so that the command was not executed.
	watch(key string, interfere func(), words ...string) (conflict bool, err error)
	blpop(key string, seconds float64) (any, error)
	// subscribe calls deliver for each message until stop is called.
	subscribe(channel, pattern string, deliver func(channel, text string)) (stop func(), err error)
	scan(pattern string) ([]string, error)
	// script runs a script with the library's own method, which tries EVALSHA first.
	script(text, key, arg string) (any, error)
	// isServerError reports whether an error is a server's reply.
	isServerError(error) bool
	// protocol is the version of RESP that the library speaks by default.
	protocol() string
	// needsTags reports whether the library itself refuses commands with keys of several hash slots.
	needsTags() bool
}

// cacher is a library with client-side caching.
type cacher interface {
	// get returns the value of a key. hit is true if the value comes from the client's memory.
	get(key string) (value string, hit bool, err error)
}

// libraries create clients. A timeout of 0 means the default of the library.
var libraries = map[string]func(addr string, timeout time.Duration) (library, error){
	"go-redis":         newGoRedis,
	"go-redis-cluster": newGoRedisCluster,
	"rueidis":          newRueidis,
	"redigo":           newRedigo,
}

func main() {
	if len(os.Args) > 3 && os.Args[1] == "sentinel" {
		fmt.Fprintln(os.Stderr, countThroughSentinels(os.Args[2], os.Args[3:]))
		os.Exit(1)
	}
	if len(os.Args) < 5 {
		fmt.Fprintln(os.Stderr, "usage: clients LIBRARY HOST PORT sharded|whole STEP..., or clients sentinel NAME HOST:PORT...")
		os.Exit(2)
	}
	addr := net.JoinHostPort(os.Args[2], os.Args[3])
	run := runnerFor(os.Args[1], addr, os.Args[4] == "sharded")
	for _, name := range os.Args[5:] {
		if err := runStep(run, name); err != nil {
			fmt.Printf("FAIL %s: %q\n", name, err)
			continue
		}
		fmt.Println("ok", name)
	}
}

// runnerFor returns a function that runs one step. Its parameter is the name of the step.
func runnerFor(library, addr string, sharded bool) func(step string) {
	if _, ok := lockLibraries[library]; ok {
		return newLockRunner(library, addr).run
	}
	if library == "asynq" {
		return newAsynqRunner(addr).run
	}
	return newStepRunner(library, addr, sharded).run
}

// runStep runs one step. A step panics at its first failure, and runStep returns this failure as an error.
func runStep(run func(step string), name string) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%v", r)
		}
	}()
	run(name)
	return nil
}

// ask prints a request to the test that started this program.
func ask(words ...string) { fmt.Println(">", strings.Join(words, " ")) }

// describe converts a reply to text, for example to "a 1 nil [b c]". A map becomes a sorted list of its pairs.
func describe(v any) string {
	switch v := v.(type) {
	case nil:
		return "nil"
	case []byte:
		return string(v)
	case []any:
		words := make([]string, len(v))
		for i, e := range v {
			words[i] = describe(e)
		}
		return "[" + strings.Join(words, " ") + "]"
	case map[any]any:
		return describePairs(v)
	case map[string]any:
		return describePairs(v)
	default:
		return fmt.Sprint(v)
	}
}

// describePairs converts a map to text: a sorted list of its pairs.
func describePairs[K comparable](m map[K]any) string {
	var pairs []string
	for k, e := range m {
		pairs = append(pairs, describe(k)+" "+describe(e))
	}
	slices.Sort(pairs)
	return "[" + strings.Join(pairs, " ") + "]"
}

// same returns a function that checks the results of a call. The step fails if the call returned an error, or if the
// reply is not the expected one. want is the result of describe for the expected reply.
func same[T any](want string) func(T, error) {
	return func(got T, err error) {
		if err != nil {
			panic(err)
		}
		if text := describe(got); text != want {
			panic(fmt.Sprintf("%.200q, want %.200q", text, want))
		}
	}
}

// must fails the step if a call returned an error.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
