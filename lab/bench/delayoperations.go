package main

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
)

// exchange is a command with the reply that it must get, in the form of redistest.Conn.Receive.
type exchange struct {
	command []any
	reply   any
}

// delayOperation is what a client of -delay sends before it waits for the replies. It changes no key's value.
type delayOperation struct {
	name          string
	writes        bool
	isTransaction bool
	// on returns the commands for a key.
	on func(key string) []exchange
}

// spanningKeys is a number of keys that hashing spreads over several servers.
const spanningKeys = 30

const rewriteScript = "return redis.call('SET', KEYS[1], redis.call('GET', KEYS[1]))"

func getOf(key string) exchange { return exchange{[]any{"GET", key}, movedText} }
func setOf(key string) exchange { return exchange{[]any{"SET", key, movedText}, "OK"} }

var (
	delayedGet = delayOperation{name: "GET", on: func(key string) []exchange { return []exchange{getOf(key)} }}
	delayedSet = delayOperation{name: "SET", writes: true, on: func(key string) []exchange { return []exchange{setOf(key)} }}

	delayOperations = []delayOperation{
		delayedGet,
		delayedSet,
		{name: fmt.Sprintf("MGET of %d keys", spanningKeys), on: func(string) []exchange {
			command := []any{"MGET"}
			for i := range spanningKeys {
				command = append(command, movedKey(i))
			}
			return []exchange{{command, slices.Repeat([]any{movedText}, spanningKeys)}}
		}},
		{name: fmt.Sprintf("pipeline of %d SETs", spanningKeys), writes: true, on: func(string) (all []exchange) {
			for i := range spanningKeys {
				all = append(all, setOf(movedKey(i)))
			}
			return all
		}},
		{name: "MULTI, SET, GET, EXEC", writes: true, isTransaction: true, on: func(key string) []exchange {
			return []exchange{{[]any{"MULTI"}, "OK"}, {setOf(key).command, "QUEUED"}, {getOf(key).command, "QUEUED"},
				{[]any{"EXEC"}, []any{"OK", movedText}}}
		}},
		{name: "EVAL that writes", writes: true, on: func(key string) []exchange {
			return []exchange{{[]any{"EVAL", rewriteScript, 1, key}, "OK"}}
		}},
	}
)

// perform lets a client run an operation on one of the first keys, and checks the replies. Different clients may call it concurrently.
func (p *delayedPool) perform(client int, operation delayOperation, keys int) error {
	c, exchanges := p.clients[client], operation.on(movedKey(rand.IntN(keys)))
	if p.waits && operation.writes {
		exchanges = append(exchanges, exchange{[]any{"WAIT", 1, runLimit.Milliseconds()}, int64(1)})
	}
	for _, e := range exchanges {
		_ = c.Send(e.command...) // Flush returns the error
	}
	if err := c.Flush(); err != nil {
		return err
	}
	for _, e := range exchanges {
		reply, err := c.Receive()
		if err != nil {
			return fmt.Errorf("%s: %w", e.command[0], err)
		}
		if !reflect.DeepEqual(reply, e.reply) {
			return fmt.Errorf("%s returned %v instead of %v", e.command[0], reply, e.reply)
		}
	}
	return nil
}
