package topology

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/state/record"
	"ringmain/internal/testkit/pacetest"
)

// This file has what the scripted tests of a Controller share. Whatever needs clients, a network or timing is in proxy/simtest.

const testRefuge = 15

// fakeServer answers the commands of a cache's Controller at once. It has no connections, and its refuge has only Ringmain's own keys.
type fakeServer struct {
	name, runID string
	data        fakeData
	stops       bool // it announces its stop
}

// fakeData has the keys in database 0 of a fakeServer, and Ringmain's own.
type fakeData struct {
	home           map[string]int
	marker, notice string
	mayStop        bool // it has state.MayStopKey, which does not expire here
}

func noData() fakeData { return fakeData{home: map[string]int{}} }

// newFakeServers returns n empty servers, and their list.
func newFakeServers(n int) (servers []*fakeServer, list []state.Listed) {
	for i := range n {
		name := fmt.Sprint("n", i)
		servers = append(servers, &fakeServer{name: name, runID: "r" + name, data: noData()})
		list = append(list, state.Listed{Name: name, Address: fmt.Sprint("host:", i), Weight: 1})
	}
	return servers, list
}

// execute returns the reply to a command. It panics if it does not know the command.
func (s *fakeServer) execute(args []string) []byte {
	is := func(words ...string) bool { return slices.Equal(args[:min(len(args), len(words))], words) }
	d := &s.data
	own := min(len(d.marker), 1) + min(len(d.notice), 1)
	switch {
	case is("INFO", "server"):
		return fakeBulk("run_id:" + s.runID + "\r\n")
	case is("INFO"):
		return fakeBulk(fmt.Sprintf("db0:keys=%d,expires=0\r\ndb%d:keys=%d,expires=0\r\n", len(d.home), testRefuge, own))
	case is("TIME"): // its refuge has no keys to copy home
		return []byte("-ERR unknown command\r\n")
	case is("DBSIZE"):
		return fmt.Appendf(nil, ":%d\r\n", own)
	case is("CLIENT", "LIST"), is("GET", state.FormatKey):
		return fakeBulk("")
	case is("GET", state.MarkerKey):
		return fakeBulk(d.marker)
	case is("GET", state.NoticeKey):
		return fakeBulk(d.notice)
	case is("GET") && slices.Contains(state.QuorumKeys, args[1]):
		return fakeBulk(strings.Repeat("x", d.home[args[1]]))
	case is("HGET"): // each record is empty
		return fakeBulk(strconv.Itoa(maxRecord))
	case is("SCAN"): // no key is a leftover
		return []byte("*2\r\n$1\r\n0\r\n*0\r\n")
	case is("CONFIG", "GET", state.StopSetting):
		value := "100"
		if s.stops {
			value = state.StopValue
		}
		return slices.Concat([]byte("*2\r\n"), fakeBulk(state.StopSetting), fakeBulk(value))
	case is("SET", state.MayStopKey):
		d.mayStop = true
	case is("SET", state.MarkerKey):
		d.marker = args[2]
	case is("UNLINK", state.MarkerKey):
		d.marker = ""
	case is("UNLINK"):
		for _, key := range args[1:] {
			delete(d.home, key)
		}
	case is("FLUSHALL"):
		*d = noData()
	case is("EVAL", FlushRefuge):
		d.marker, d.notice, d.mayStop = cmp.Or(args[4], d.marker), "", false
	case is("EVAL", state.PutNotice):
		d.notice = s.runID + " " + strings.Join(args[4:], " ")
	case is("EVAL", state.HasNotice) && !strings.HasPrefix(d.notice, s.runID+" "+strings.Join(args[4:], " ")+" "):
		return []byte(":0\r\n")
	case is("EVAL", state.BeginRoster): // it has none, so permits expire
		return []byte("$-1\r\n")
	case is("SCRIPT", "EXISTS"):
		return []byte("*1\r\n:1\r\n")
	case is("EXISTS", state.CounterKey):
		return []byte(":0\r\n")
	case is("EVAL", state.HasNotice), is("EVAL", record.Begin), is("CLIENT", "KILL"):
	default:
		panic(fmt.Sprintf("unknown command %q", args))
	}
	return []byte(":1\r\n")
}

func fakeBulk(text string) []byte { return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(text), text) }

// markLeftovers makes the server's marker say that it has leftovers.
func (s *fakeServer) markLeftovers() {
	m, _ := state.ParseMarker(s.data.marker)
	m.Leftovers = true
	s.data.marker = m.Encode()
}

// runBeside calls run on a new goroutine, and returns when that waits. end ends its context and waits for it, as the end of the test does.
func runBeside(t *testing.T, w *pacetest.World, run func(context.Context)) (end func()) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := w.Go(func() { run(ctx) })
	end = func() {
		cancel()
		<-ended
	}
	t.Cleanup(end)
	w.Advance(0)
	return end
}
