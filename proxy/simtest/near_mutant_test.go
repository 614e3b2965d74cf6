package simtest

import (
	"io"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy"
	"ringmain/proxy/near"
)

// nearMutant is a near cache with a deliberate mistake. Both functions may be nil. If reloads is set, the near cache is
// replaced again and again.
type nearMutant struct {
	reloads bool
	cluster bool // the servers are a Redis Cluster
	tap     tap
	prepare func(*nearScene)
}

// nearMutants break one rule each. catches is a part of the error that the checker must return for this mutant.
var nearMutants = []struct {
	name, catches string
	nearMutant
}{
	{"IgnoresOwnWrites", "the write was answered before", nearMutant{prepare: ignoreWrites}},
	{"IgnoresOwnWritesInPipelines", "earlier command of the same client", nearMutant{prepare: ignoreWrites}},
	{"IgnoresInvalidations", "the proxy has learned", nearMutant{tap: dropPushes}},
	{"KeepsValuesWithoutTracking", "the proxy has learned", nearMutant{prepare: func(n *nearScene) {
		n.store.got = func(_ uint64, e *near.Entry) *near.Entry {
			server := field(n.cache, "servers").Index(int(field(e, "server").Int())).Elem()
			field(e, "tracked").SetUint(stateOf(server.FieldByName("guard")))
			return e
		}
	}}},
	{"CachesRepliesFromBeforeAChange", "the", nearMutant{prepare: func(n *nearScene) { n.renew = true }}},
	{"TrustsASilentConnection", "it is too long ago", nearMutant{prepare: func(n *nearScene) {
		n.store.got = func(_ uint64, e *near.Entry) *near.Entry {
			for i := range n.servers {
				server := field(n.cache, "servers").Index(i).Elem()
				(*atomic.Int64)(unsafe.Pointer(server.FieldByName("validUntil").UnsafeAddr())).Store(math.MaxInt64)
			}
			return e
		}
	}}},
	{"UsesTwoCachesAtOnce", "the write was answered before", nearMutant{reloads: true, prepare: func(n *nearScene) { n.keepsFormer = true }}},
	{"KeepsExpiredValues", "has expired", nearMutant{prepare: func(n *nearScene) {
		n.store.set = func(_ uint64, e *near.Entry) *near.Entry {
			field(e, "expires").SetInt(math.MaxInt64)
			return e
		}
	}}},
}

// rareNearMutants need some dozen seeds each.
var rareNearMutants = []string{"IgnoresOwnWritesInPipelines", "KeepsValuesWithoutTracking", "TrustsASilentConnection", "UsesTwoCachesAtOnce"}

func ignoreWrites(n *nearScene) { reportElsewhere(n.clients.Now(), n.cores) }

// reportElsewhere makes sessions report their writes to a second cache, which nobody reads.
func reportElsewhere(now time.Time, cores []*proxy.Core) {
	other := near.New(now, len(cores[0].Servers.Servers()))
	for _, core := range cores {
		cfg := *core.Config
		cfg.Near = other
		core.Config = &cfg
	}
}

// dropPushes is a tap that loses invalidations.
func dropPushes(_ ioloop.Loop, _ string, h ioloop.Handler) ioloop.Handler {
	return &withoutPushes{Handler: h}
}

type withoutPushes struct {
	ioloop.Handler
	input []byte
}

// Data implements ioloop.Handler.
func (p *withoutPushes) Data(b []byte) int {
	p.input = append(p.input, b...)
	for {
		size, err := element(p.input)
		if size == 0 || err != nil {
			return len(b)
		}
		reply := p.input[:size:size]
		if p.input = p.input[size:]; reply[0] != '>' {
			p.Handler.Data(reply)
		}
	}
}

// renewReads makes replies that are under way look as if the reads had begun now.
func renewReads(core *proxy.Core, cache *near.Cache) {
	reads := field(core, "NearLoop").Elem().FieldByName("reads")
	keys := field(cache, "keys")
	for at := reads.MapRange(); at.Next(); {
		read := at.Value().Elem()
		entry, hash := read.FieldByName("entry"), read.FieldByName("hash").Uint()
		*(*uint64)(unsafe.Pointer(entry.FieldByName("keys").UnsafeAddr())) = stateOf(keys.Index(int(hash % uint64(keys.Len()))))
	}
}

// field returns an unexported field of the structure that p points to. It can be changed.
func field(p any, name string) reflect.Value {
	f := reflect.ValueOf(p).Elem().FieldByName(name)
	return reflect.NewAt(f.Type(), unsafe.Pointer(f.UnsafeAddr())).Elem()
}

// stateOf returns the state of a guard.
func stateOf(guard reflect.Value) uint64 {
	return (*atomic.Uint64)(unsafe.Pointer(guard.FieldByName("state").UnsafeAddr())).Load()
}

func TestMistakesOfTheNearCacheAreCaught(t *testing.T) {
	const within = 1000
	for _, m := range nearMutants {
		t.Run(m.name, func(t *testing.T) {
			if slices.Contains(rareNearMutants, m.name) {
				tier.Long(t)
			}
			seed, err := firstFailure(within, func(seed uint64, trace io.Writer) error {
				_, err := readNear(seed, trace, m.nearMutant)
				if err != nil && !strings.Contains(err.Error(), m.catches) {
					return nil // another rule has found the mistake
				}
				return err
			})
			if err == nil {
				t.Fatalf("not caught in %d seeds", within)
			}
			t.Logf("seed %d: %v", seed, err)
		})
	}
}
