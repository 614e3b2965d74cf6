package deploy

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// durableProject is the Compose file for data at work: Ringmain as a container, and this machine's Redis with the file's arguments.
type durableProject struct {
	*host
	servers map[string]*redistest.Server // by address
	client  *redis.Client
	written int // the keys below this number are acknowledged
}

func startDurableProject(t *testing.T) *durableProject {
	t.Helper()
	project, ports := compose(t, filepath.Join("compose", "durable")), newPorts(t)
	service := project.Services["ringmain"]
	checkService(t, &service)
	if len(service.Ports) != 1 || service.Ports[0].HostIP != "127.0.0.1" {
		t.Errorf("clients need no login, but the ports are %v", service.Ports)
	}
	p := &durableProject{servers: map[string]*redistest.Server{}}
	w := composed(t, project, "ringmain", asShipped)
	volumes := map[string]bool{}
	for _, name := range []string{"redis-a", "redis-b"} {
		s := project.Services[name]
		if len(s.Ports) > 0 || len(s.Networks) != 1 || !project.Networks["servers"].Internal {
			t.Errorf("%s can be reached by others", name)
		}
		if len(s.Volumes) != 1 || s.Volumes[0].Target != "/data" || volumes[s.Volumes[0].Source] {
			t.Fatalf("%s has no volume of its own: %v", name, s.Volumes)
		}
		volumes[s.Volumes[0].Source] = true
		server := redistest.Start(t, optionsIn(s.Command[1:])...)
		checkRoomForACopy(t, server, int64(s.MemLimit))
		p.servers[server.Addr()] = server
		w.env["RINGMAIN_NODES"] = strings.Replace(w.env["RINGMAIN_NODES"], name+":6379", server.Addr(), 1)
	}
	w.env["RINGMAIN_LISTEN"] = "127.0.0.1" + ports.in(w.env["RINGMAIN_LISTEN"])
	w.env["RINGMAIN_ADMIN"] = ports.addr("9380")
	p.host = startHost(t, "127.0.0.1", w, ports, "")
	p.checkIsolation(t, w)
	p.eventually(t, "the health check passes", testTimeout, func() error {
		_, err := p.exec(t, service.HealthCheck.Test[2:]...)
		return err
	})
	p.client = redis.NewClient(&redis.Options{Addr: p.addr("6380"), MaxRetries: -1, ReadTimeout: testTimeout})
	t.Cleanup(func() { _ = p.client.Close() })
	return p
}

var (
	primaryRow = regexp.MustCompile(`(\S+:\d+)  +primary +(\w+)`)
	inSyncRow  = regexp.MustCompile(`:\d+  +replica +in sync`)
)

// twoCopies waits until the replica is in sync, and returns the primary.
func (p *durableProject) twoCopies(t *testing.T) (primary *redistest.Server) {
	t.Helper()
	until(t, "the replica is in sync", func() error {
		said, _ := p.exec(t, "status") // which fails if it has a warning
		found := primaryRow.FindStringSubmatch(said)
		if found == nil || found[2] != "up" || !inSyncRow.MatchString(said) {
			return errors.New(said)
		}
		primary = p.servers[found[1]]
		return nil
	})
	return primary
}

// killPrimary returns the killed server once the other one has taken over.
func (p *durableProject) killPrimary(t *testing.T) *redistest.Server {
	t.Helper()
	primary := p.twoCopies(t)
	primary.Kill()
	until(t, "the replica takes over", func() error {
		said, _ := p.exec(t, "status")
		if found := primaryRow.FindStringSubmatch(said); found == nil || found[1] == primary.Addr() {
			return errors.New(said)
		}
		return nil
	})
	return primary
}

// write adds keys, and checks all that are acknowledged.
func (p *durableProject) write(t *testing.T, when string) {
	t.Helper()
	want := p.written + 100
	until(t, "keys are written and read "+when, func() error {
		for ; p.written < want; p.written++ {
			if err := p.client.Set(t.Context(), fmt.Sprint("key:", p.written), p.written, 0).Err(); err != nil {
				return err
			}
		}
		for i := range p.written {
			switch got, err := p.client.Get(t.Context(), fmt.Sprint("key:", i)).Int(); {
			case errors.Is(err, redis.Nil), err == nil && got != i:
				t.Fatalf("%s, key:%d is %d (%v)", when, i, got, err)
			case err != nil:
				return err
			}
		}
		return nil
	})
}

func TestComposeFileForDataKeepsAllWritesWhenThePrimaryIsKilled(t *testing.T) {
	tier.Variant(t, "further deployments")
	succeed := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	p := startDurableProject(t)
	p.twoCopies(t)
	p.write(t, "at the start")

	killed := p.killPrimary(t)
	p.write(t, "without the primary")
	succeed(killed.Restart())
	p.twoCopies(t)
	p.write(t, "after its return")

	// docker compose down, and up
	ends(t, p.contained, p.w)
	for _, s := range p.servers {
		succeed(s.Terminate(testTimeout))
	}
	for _, s := range p.servers {
		succeed(s.Restart())
	}
	p.start(t)
	p.write(t, "after a restart of everything")
	p.twoCopies(t)
	p.write(t, "with both copies")
}
