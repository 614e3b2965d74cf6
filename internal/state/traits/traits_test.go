package traits

import (
	"slices"
	"testing"

	"ringmain/resp"
)

type edit = func(*Traits)

func server(edits ...edit) Traits {
	t := Traits{
		Release: "redis 7.2.1", Compatible: "7.2.1", Format: 11, Commands: []string{"del", "set"}, Modules: []string{"json"},
		Databases: 16, Memory: Memory{Policy: NoEviction}, Used: 100, Saving: SavesLog,
	}
	for _, change := range edits {
		change(&t)
	}
	return t
}

func release(name, compatible string, format int) edit {
	return func(t *Traits) { t.Release, t.Compatible, t.Format = name, compatible, format }
}

func memory(limit int64, policy string) edit {
	return func(t *Traits) { t.Memory = Memory{limit, policy} }
}

var (
	redis70  = release("redis 7.0.15", "7.0.15", 10)
	redis88  = release("redis 8.8.0", "8.8.0", 14)
	valkey81 = release("valkey 8.1.1", "7.2.4", 11)
	valkey90 = release("valkey 9.0.3", "7.2.4", 80)
	valkey91 = release("valkey 9.1.2", "7.2.4", 80)
)

func TestAWeakerServerIsNamedAndMaySkip(t *testing.T) {
	for name, c := range map[string]struct {
		weaker  Traits
		aspects []Aspect
		maySkip bool
	}{
		"equal":            {server(), nil, false},
		"unknown":          {Traits{}, nil, false},
		"an earlier patch": {server(release("redis 7.2.0", "7.2.0", 11)), nil, false},
		"older":            {server(redis70, func(t *Traits) { t.Modules = nil }), []Aspect{Version}, true},
		"no module":        {server(func(t *Traits) { t.Modules = nil }), []Aspect{Modules}, true},
		"renamed":          {server(func(t *Traits) { t.Commands = []string{"set"} }), []Aspect{Commands}, true},
		"fewer databases":  {server(func(t *Traits) { t.Databases = 15 }), []Aspect{Databases}, true},
		"saves badly":      {server(func(t *Traits) { t.SaveFails, t.Saving = true, SavesSnapshots }), []Aspect{SaveStatus, Persistence}, false},
		"a cache":          {server(memory(1000, "allkeys-lru")), []Aspect{Eviction, MemoryLimit}, false},
		"a policy alone":   {server(memory(0, "allkeys-lru")), nil, false},
		"evicts by itself": {server(func(t *Traits) { t.LimitsReplica = true }), []Aspect{ReplicaLimit}, true},
	} {
		var aspects []Aspect
		for _, w := range CompareNode([]Server{{"strong", server()}, {"weak", c.weaker}}) {
			if aspects = append(aspects, w.Aspect); w.Address != "weak" {
				t.Errorf("%s: the other server %s", name, w.Text)
			}
		}
		if maySkip := MaySkip(c.weaker, server()); !slices.Equal(aspects, c.aspects) || maySkip != c.maySkip || MaySkip(server(), c.weaker) {
			t.Errorf("%s: weaker in %v, may skip: %v", name, aspects, maySkip)
		}
	}
}

func TestOnlyAFullCopyThatLoadsIsAllowed(t *testing.T) {
	fourDatabases := server(func(t *Traits) { t.Databases = 4 })
	for name, c := range map[string]struct {
		replica, primary Traits
		loads            bool
	}{
		"Redis 8.8 from 7.0":          {server(redis88), server(redis70), true},
		"Redis 7.0 from 8.8":          {server(redis70), server(redis88), false},
		"Valkey 9.1 from Redis 7.0":   {server(valkey91), server(redis70), true},
		"Valkey 9.1 from Redis 8.8":   {server(valkey91), server(redis88), false},
		"Redis 7.0 from Valkey 9.1":   {server(redis70), server(valkey91), false},
		"Valkey 8.1 from 9.0":         {server(valkey81), server(valkey90), false},
		"likewise, but relaxed":       {server(valkey81, func(t *Traits) { t.TriesAnyFormat = true }), server(valkey90), true},
		"Valkey 8.1 from 9.1":         {server(valkey81), server(valkey91), true},
		"older, with a secret format": {server(release("redis 7.0.15", "7.0.15", 0)), server(), false},
		"keys in its last database":   {fourDatabases, server(func(t *Traits) { t.LastDatabase = 3 }), true},
		"keys beyond it":              {fourDatabases, server(func(t *Traits) { t.LastDatabase = 4 }), false},
		"without a module in use":     {server(func(t *Traits) { t.Modules = nil }), server(), false},
		"small":                       {server(memory(50, "allkeys-lru")), server(), true},
		"small, and evicting":         {server(memory(50, "allkeys-lru"), func(t *Traits) { t.LimitsReplica = true }), server(), false},
	} {
		if reason := CannotLoad(c.replica, c.primary, true); (reason == "") != c.loads {
			t.Errorf("%s: %q", name, reason)
		}
	}
}

func TestAPromotionOnlyHarmsWhereThePrimaryDoesNot(t *testing.T) {
	stuck := server(func(t *Traits) { t.StopsWrites = true })
	fullCache, fullStore := server(memory(100, "allkeys-lru")), server(memory(100, NoEviction))
	for name, c := range map[string]struct {
		candidate, primary Traits
		want               Harm
	}{
		"both evict":            {fullCache, fullCache, NoHarm},
		"both refuse":           {fullStore, fullStore, NoHarm},
		"neither saves":         {stuck, stuck, NoHarm},
		"smaller, with room":    {server(memory(200, "allkeys-lru")), server(), NoHarm},
		"an unknown primary":    {fullCache, Traits{}, NoHarm},
		"a small cache":         {fullCache, server(), Evicts},
		"a smaller cache":       {fullCache, server(memory(200, "allkeys-lru")), Evicts},
		"a harsher policy":      {fullCache, server(memory(100, "volatile-lru")), Evicts},
		"a small store":         {fullStore, server(), RefusesWhenFull},
		"a store after a cache": {fullStore, fullCache, RefusesWhenFull},
		"cannot save":           {stuck, server(), RefusesUnsaved},
	} {
		if got := HarmOf(c.candidate, c.primary); got != c.want {
			t.Errorf("%s: harm %d, want %d", name, got, c.want)
		}
	}
}

func FuzzNoServerIsWeakerThanItself(f *testing.F) {
	f.Add("run_id:1\r\nredis_version:8.0.2\r\nmodule:name=a,ver=1\r\nmaxmemory:9\r\nmaxmemory_policy:allkeys-lru\r\n",
		resp.AppendCommand(nil, "databases", "4", "notify-keyspace-events", "AE"))
	f.Add("aof_enabled:0\r\n", []byte("-ERR wrong number of arguments\r\n"))
	f.Fuzz(func(t *testing.T, info string, other []byte) {
		found, _ := ReadAll(func(args ...string) ([]byte, error) {
			if args[0] == "INFO" {
				return resp.AppendCommand(nil, info)[len("*1\r\n"):], nil
			}
			return other, nil
		}, Traits{})
		if list := Compare(Server{Traits: found}, Server{Traits: found}); len(list) > 0 || HarmOf(found, found) != NoHarm {
			t.Errorf("%+v: %v", found, list)
		}
	})
}
