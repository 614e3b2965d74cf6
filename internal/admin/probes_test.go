package admin

import (
	"encoding/json"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLivezFailsWhenALoopIsBlockedForTenSeconds(t *testing.T) {
	for _, phase := range []time.Duration{time.Millisecond, 500 * time.Millisecond, 999 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			good, bad := newFakeLoop(t), newFakeLoop(t)
			a := newAdmin(good, bad)
			defer watch(a)()
			pass(time.Hour + phase)
			resume := bad.stall()
			defer resume()
			pass(8900 * time.Millisecond)
			if w := get(a, "/livez"); w.Code != http.StatusOK {
				t.Errorf("after 8.9 s: %d %s", w.Code, w.Body)
			}
			pass(1100 * time.Millisecond)
			synctest.Wait()
			if w := get(a, "/livez"); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "event loop 1 has been blocked for 10s") {
				t.Errorf("after 10 s: %d %s", w.Code, w.Body)
			}
			resume()
			bad.turn()
			if w := get(a, "/livez"); w.Code != http.StatusOK || w.Body.String() != "ok\n" {
				t.Errorf("after it has turned again: %d %s", w.Code, w.Body)
			}
		})
	}
}

func TestLivezSucceedsWhileLoopsAreSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLoop(t)
		a := newAdmin(l)
		defer watch(a)()
		for range 100 {
			resume := l.stall()
			pass(8 * time.Second)
			if w := get(a, "/livez"); w.Code != http.StatusOK {
				t.Fatalf("%d %s", w.Code, w.Body)
			}
			resume()
			l.turn()
		}
	})
}

func TestLoopThatAcceptsNoCallsIsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLoop(t)
		a := newAdmin(l)
		resume := l.stall()
		defer resume()
		for l.Post(func() {}) { // until its queue is full
		}
		defer watch(a)()
		pass(blockedAfter)
		if w := get(a, "/livez"); w.Code != http.StatusServiceUnavailable {
			t.Errorf("%d %s", w.Code, w.Body)
		}
		resume()
		pass(2 * time.Second)
		if w := get(a, "/livez"); w.Code != http.StatusOK {
			t.Errorf("after it has turned again: %d %s", w.Code, w.Body)
		}
	})
}

func TestSuspendedProcessIsNotBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLoop(t)
		state := newLoopState(0, l)
		resume := l.stall()
		defer resume()
		state.beat(time.Now(), func() {})
		pass(time.Hour) // in which no beat was due
		state.beat(time.Now(), func() {})
		if state.blocked() {
			t.Error("it is taken for stuck")
		}
	})
}

func TestReadyzFollowsThePhases(t *testing.T) {
	a := newAdmin()
	expectReadyz := func(code int, body string) {
		t.Helper()
		if w := get(a, "/readyz"); w.Code != code || w.Body.String() != body+"\n" {
			t.Errorf("got %d %s, want %d %s", w.Code, w.Body, code, body)
		}
	}
	expectReadyz(http.StatusServiceUnavailable, "starting")
	a.SetReady()
	expectReadyz(http.StatusOK, "ok")
	a.SetDraining()
	expectReadyz(http.StatusServiceUnavailable, "draining")
	a.SetReady()
	expectReadyz(http.StatusServiceUnavailable, "draining")
}

func TestProcessThatStopsDuringItsStartIsNeverReady(t *testing.T) {
	a := newAdmin()
	a.SetDraining()
	a.SetReady()
	if w := get(a, "/readyz"); w.Code != http.StatusServiceUnavailable {
		t.Errorf("%d", w.Code)
	}
}

func TestVersionIsJSON(t *testing.T) {
	w := get(newAdmin(), "/version")
	var got map[string]string
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"version": "1.2.3", "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH}
	for key, value := range want {
		if got[key] != value {
			t.Errorf("%s is %q, want %q", key, got[key], value)
		}
	}
	if len(got) != len(want) || w.Header().Get("Content-Type") != "application/json" {
		t.Errorf("%v %v", got, w.Header())
	}
}

func TestServezAlsoFailsWhileNoKeysAreServed(t *testing.T) {
	a, why := newAdmin(), ""
	a.opt.Unserved = func() string { return why }
	expect := func(path string, code int, body string) {
		t.Helper()
		if w := get(a, path); w.Code != code || w.Body.String() != body+"\n" {
			t.Errorf("%s: got %d %s, want %d %s", path, w.Code, w.Body, code, body)
		}
	}
	expect("/servez", http.StatusServiceUnavailable, "starting")
	a.SetReady()
	expect("/servez", http.StatusOK, "ok")
	why = "cut off"
	expect("/servez", http.StatusServiceUnavailable, "cut off")
	expect("/readyz", http.StatusOK, "ok")
	why = ""
	a.SetDraining()
	expect("/servez", http.StatusServiceUnavailable, "draining")
}

func TestServezAwaitsThePermitsAfterAStall(t *testing.T) {
	for renewal, want := range map[time.Duration]int{50 * time.Millisecond: http.StatusOK, time.Hour: http.StatusServiceUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			a, woke := newAdmin(), time.Now()
			a.opt.Unserved = func() string {
				if time.Since(woke) < renewal {
					return "no permit"
				}
				return ""
			}
			a.SetReady()
			if got := get(a, "/servez").Code; got != want || time.Since(woke) > min(renewal, time.Second/2) {
				t.Errorf("with a renewal after %v, it answers %d after %v", renewal, got, time.Since(woke))
			}
		})
	}
}
