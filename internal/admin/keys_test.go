package admin

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/metric/hotkeys"
)

// count records n commands of this size.
func (l *fakeLoop) count(key string, n, bytes int) {
	var k hotkeys.Key
	k.Set([]byte(key))
	for range n {
		weight := l.keys.Weigh(0, bytes)
		l.keys.Add(0, &k, weight, weight*float64(bytes))
	}
}

func TestHotKeysOfAllLoopsAreListed(t *testing.T) {
	one, other := newFakeLoop(t), newFakeLoop(t)
	one.count("hot", 2, 10)
	other.count("hot", 3, 10)
	other.count("a\"b\\c\xff\r\né", 2, 1000)
	other.count(strings.Repeat("x", hotkeys.MaxName+5), 1, 1)
	opt := newAdmin(one, other).opt
	opt.Operator = &fakeOperator{}
	response := get(New(opt), "/api/keys")
	var list api.KeyList
	if err := json.Unmarshal(response.Body.Bytes(), &list); err != nil || response.Code != http.StatusOK {
		t.Fatalf("%d %s: %v", response.Code, response.Body, err)
	}
	hot := api.KeyCounts{Key: "hot", Commands: 5, Bytes: 50}
	odd := api.KeyCounts{Key: `a"b\\c\xff\r\né`, Commands: 2, Bytes: 2000}
	long := api.KeyCounts{Key: strings.Repeat("x", hotkeys.MaxName), MoreBytes: 5, Commands: 1, Bytes: 1}
	if got := list.ByCommands; list.Seconds != 1 || len(got) != 3 || got[0] != hot || got[1] != odd || got[2] != long {
		t.Errorf("by commands, within %d s: %+v", list.Seconds, got)
	}
	if got := list.ByBytes; len(got) != 3 || got[0] != odd || got[1] != hot {
		t.Errorf("by bytes: %+v", got)
	}
}
