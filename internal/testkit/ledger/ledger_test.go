package ledger

import "testing"

// newEntry returns an entry with the value 1.
func newEntry() (*Ledger, *entry) {
	l := newLedger()
	e := l.entry("k")
	e.do(setEffect(1, 0), "OK")
	return l, e
}

// do executes a command of the key's actor.
func (e *entry) do(effect effect, got any) {
	e.begin(effect)
	e.acknowledged(effect, got)
}

// doUncertain begins a command whose outcome stays unknown. If cutOff is true, it may still be executed after later ones.
func (e *entry) doUncertain(effect effect, cutOff bool) {
	e.begin(effect)
	e.uncertain(effect, "", cutOff)
}

func TestWrongRepliesAreFound(t *testing.T) {
	for name, lie := range map[string]func(e *entry){
		"GET":             func(e *entry) { e.do(setEffect(2, 0), "OK"); e.do(getEffect(), "1") },
		"INCRBY":          func(e *entry) { e.do(setEffect(2, 0), "OK"); e.do(incrEffect(10), int64(11)) },
		"after DEL":       func(e *entry) { e.do(delEffect(true), int64(1)); e.do(getEffect(), "1") },
		"SETNX after DEL": func(e *entry) { e.do(delEffect(true), int64(0)); e.do(setNXEffect(2), int64(0)) },
		"DEL after DEL":   func(e *entry) { e.do(delEffect(true), int64(1)); e.do(delEffect(true), int64(1)) },
		"TTL":             func(e *entry) { e.do(setEffect(2, 7), "OK"); e.do(ttlEffect(), int64(-1)) },
		"TTL of an earlier EXPIRE": func(e *entry) {
			e.do(expireEffect(3), int64(1))
			e.do(ttlEffect(), int64(firstLifetime+2*lifetimeStep))
		},
		"after forgetting": func(e *entry) { e.do(incrEffect(5), int64(5)); e.do(getEffect(), "1") },
		"an uncertain write that was seen": func(e *entry) {
			e.doUncertain(setEffect(2, 0), false)
			e.do(getEffect(), "2")
			e.do(getEffect(), "1")
		},
		"an uncertain write that was not seen": func(e *entry) {
			e.doUncertain(setEffect(2, 0), false)
			e.do(getEffect(), "1")
			e.do(getEffect(), "2")
		},
		"a write that was refused": func(e *entry) {
			e.begin(setEffect(2, 0))
			e.refused(setEffect(2, 0), "")
			e.do(getEffect(), "2")
		},
		"a read by another client": func(e *entry) {
			e.do(setEffect(2, 0), "OK")
			e.endRead(e.beginRead(), getEffect(), "1", true)
		},
	} {
		l, e := newEntry()
		lie(e)
		if l.Wrong.Load() != 1 || len(l.Faults()) == 0 {
			t.Errorf("%s: %d wrong replies are found", name, l.Wrong.Load())
		}
	}
}

func TestPossibleRepliesAreAccepted(t *testing.T) {
	for name, truth := range map[string]func(e *entry){
		"the last write": func(e *entry) {
			e.do(setEffect(2, 5), "OK")
			e.do(getEffect(), "2")
			e.do(ttlEffect(), int64(firstLifetime+5*lifetimeStep-20))
		},
		"forgotten":                             func(e *entry) { e.do(getEffect(), nil); e.do(ttlEffect(), int64(-2)); e.do(getEffect(), "1") },
		"written anew":                          func(e *entry) { e.do(setNXEffect(2), int64(1)); e.do(getEffect(), "2") },
		"counted anew":                          func(e *entry) { e.do(incrEffect(2), int64(2)); e.do(incrEffect(3), int64(5)) },
		"not there":                             func(e *entry) { e.do(expireEffect(3), int64(0)); e.do(getEffect(), "1") },
		"an uncertain INCRBY that was executed": func(e *entry) { e.doUncertain(incrEffect(2), false); e.do(getEffect(), "3") },
		"an uncertain INCRBY that was not executed":       func(e *entry) { e.doUncertain(incrEffect(2), false); e.do(getEffect(), "1") },
		"an uncertain INCRBY after the key was forgotten": func(e *entry) { e.doUncertain(incrEffect(2), false); e.do(getEffect(), "2") },
		"an uncertain write where nothing was, and nothing was found meanwhile": func(e *entry) {
			e.do(delEffect(true), int64(1))
			e.doUncertain(setEffect(2, 0), false)
			e.do(getEffect(), nil) // from another place
			e.do(getEffect(), "2")
		},
		"overtaken by a write whose client was cut off": func(e *entry) {
			e.doUncertain(setEffect(2, 0), true)
			e.do(setEffect(3, 0), "OK")
			e.do(getEffect(), "2")
			e.do(getEffect(), "3")
		},
		"in flight": func(e *entry) {
			r := e.beginRead()
			e.begin(setEffect(2, 0))
			other := e.beginRead()
			e.acknowledged(setEffect(2, 0), "OK")
			e.endRead(r, getEffect(), "2", true)
			e.endRead(other, getEffect(), "1", true)
		},
	} {
		l, e := newEntry()
		truth(e)
		if faults := l.Faults(); len(faults) > 0 {
			t.Errorf("%s: %s", name, faults)
		}
	}
}

func TestForgottenValuesAreCounted(t *testing.T) {
	l, e := newEntry()
	e.do(getEffect(), nil)
	e.endRead(e.beginRead(), ttlEffect(), int64(-2), true)
	if n := l.Forgotten.Load(); n != 2 || e.forgotten != 2 || l.Wrong.Load() > 0 {
		t.Errorf("%d times, %d for the key, %d wrong replies", n, e.forgotten, l.Wrong.Load())
	}
	e.do(delEffect(true), int64(0))
	e.do(getEffect(), nil)
	if n := l.Forgotten.Load(); n != 3 {
		t.Errorf("%d times", n)
	}
}
