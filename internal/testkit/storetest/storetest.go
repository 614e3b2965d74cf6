// Package storetest checks implementations of store.Store.
package storetest

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
)

// Register has the same methods as store.Register. This package cannot import package store, because the tests of store import
// this package.
type Register interface {
	Load(ctx context.Context) (text string, revision uint64, err error)
	Swap(ctx context.Context, revision uint64, text string) (next uint64, swapped bool, err error)
}

// Conforms checks that s follows the rules in the comments of store.Store and store.Register. s must be empty.
func Conforms[R Register](t *testing.T, s interface{ Register(name string) R }) {
	t.Helper()
	ctx := t.Context()
	r := s.Register("plan/main")
	if text, revision, err := r.Load(ctx); text != "" || revision != 0 || err != nil {
		t.Fatalf("a new register has %q at revision %d (%v)", text, revision, err)
	}
	if _, swapped, err := r.Swap(ctx, 7, "x"); swapped || err != nil {
		t.Errorf("a text was stored with a wrong revision, or there was an error: %v %v", swapped, err)
	}
	first, swapped, err := r.Swap(ctx, 0, "one")
	if !swapped || err != nil || first == 0 {
		t.Fatalf("the first text was not stored: %v %v", swapped, err)
	}
	if _, swapped, err := r.Swap(ctx, 0, "two"); swapped || err != nil {
		t.Errorf("the first text was replaced without its revision: %v", err)
	}
	if text, revision, err := s.Register("plan/main").Load(ctx); text != "one" || revision != first || err != nil {
		t.Errorf("the register has %q at revision %d (%v), want %q at %d", text, revision, err, "one", first)
	}
	if text, _, err := s.Register("plan/other").Load(ctx); text != "" || err != nil {
		t.Errorf("another register has %q (%v)", text, err)
	}
	checkConcurrentSwaps(t, s.Register("counter"))
}

// checkConcurrentSwaps lets several clients increment a number in a register. No increment may be lost.
func checkConcurrentSwaps(t *testing.T, counter Register) {
	t.Helper()
	const clients, increments = 8, 20 // increments of each client
	ctx := t.Context()
	var running sync.WaitGroup
	for range clients {
		running.Go(func() {
			for done := 0; done < increments; {
				text, revision, err := counter.Load(ctx)
				if err != nil {
					t.Error(err)
					return
				}
				n, _ := strconv.Atoi(text)
				_, swapped, err := counter.Swap(ctx, revision, strconv.Itoa(n+1))
				if err != nil {
					t.Error(err)
					return
				}
				if swapped {
					done++
				}
			}
		})
	}
	running.Wait()
	if text, _, err := counter.Load(ctx); text != fmt.Sprint(clients*increments) || err != nil {
		t.Errorf("the counter is %s (%v)", text, err)
	}
}
