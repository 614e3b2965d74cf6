package looptest

import (
	"errors"
	"time"

	"ringmain/internal/ioloop"
)

// dialTests are about dials that fail.
var dialTests = []test{
	{"a refused dial fails with an error", func(e *env) {
		client := newProbe(e)
		address := e.h.Refusing(e.T)
		e.do(func() { e.loop.Dial(address, longTimeout, client) })
		e.wait("the dial fails", func() bool { return client.openErr != nil })
		e.do(func() {
			if errors.Is(client.openErr, ioloop.ErrDialTimeout) || errors.Is(client.openErr, ioloop.ErrAborted) {
				e.Errorf("Opened(nil, %v)", client.openErr)
			}
		})
	}},
	{"a dial without a reply fails with ErrDialTimeout", func(e *env) {
		client := newProbe(e)
		address := e.h.Silent(e.T)
		start := e.now()
		e.do(func() { e.loop.Dial(address, 50*time.Millisecond, client) })
		e.wait("the dial fails", func() bool { return client.openErr != nil })
		e.do(func() {
			if d := e.loop.Now().Sub(start); !errors.Is(client.openErr, ioloop.ErrDialTimeout) || d < 50*time.Millisecond {
				e.Errorf("Opened(nil, %v) after %v", client.openErr, d)
			}
		})
	}},
	{"a dial to a malformed address fails later with an error", func(e *env) {
		for _, address := range []string{"", "no-port", "127.0.0.1", "[::1", "127.0.0.1:http:1"} {
			client := newProbe(e)
			e.do(func() {
				e.loop.Dial(address, longTimeout, client)
				if client.finished {
					e.Errorf("Opened is called inside Dial(%q)", address)
				}
			})
			e.wait("the dial of "+address+" fails", func() bool { return client.openErr != nil })
		}
	}},
	{"a dial to an unknown name fails with ErrNoAddress", func(e *env) {
		client := newProbe(e)
		e.do(func() { e.loop.Dial("nowhere.invalid:6379", longTimeout, client) })
		e.wait("the dial fails", func() bool { return client.openErr != nil })
		e.do(func() {
			if !errors.Is(client.openErr, ioloop.ErrNoAddress) {
				e.Errorf("Opened(nil, %v)", client.openErr)
			}
		})
	}},
	{"Dial can be called in Opened and in Closed", func(e *env) {
		server := newProbe(e)
		address := e.listen(server)
		refusing := e.h.Refusing(e.T)
		first, second, third := newProbe(e), newProbe(e), newProbe(e)
		first.opened = func() { e.loop.Dial(address, longTimeout, second) }
		second.opened = func() { second.abort() }
		second.onClosed = func() { e.loop.Dial(refusing, longTimeout, third) }
		e.do(func() { e.loop.Dial(refusing, longTimeout, first) })
		e.wait("the third dial has failed", func() bool { return third.openErr != nil })
	}},
}
