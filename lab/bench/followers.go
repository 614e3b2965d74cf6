package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/testkit/redistest"
)

const (
	// followers is the number of proxies that runFollowers imitates. Such proxies have topology.store: follow.
	followers = 1000
	// followerAsks is how long each of these proxies waits before it asks a server for the plan again.
	followerAsks = 250 * time.Millisecond
	// noticeKey is the key of the plan in the refuge database of a server, see package topology.
	noticeKey = "__ringmain:plan"
	// plansName is the name of the connections that ask for it.
	plansName = "ringmain-follower:format-3+5+6"
	// followersRun is the duration of the measurement.
	followersRun = 10 * time.Second
)

// runFollowers measures the load on a server from a thousand proxies with topology.store: follow. Even without clients,
// these proxies ask the server for the plan, and check its health.
func runFollowers(ctx context.Context, _ options) error {
	program, err := redistest.Redis()
	if err != nil {
		return err
	}
	server, err := redistest.Launch(program)
	if err != nil {
		return err
	}
	defer server.Close()
	refuge := config.DefaultPool().RefugeDatabase
	if err := storePlan(server, refuge); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	var all sync.WaitGroup
	var ready, failed atomic.Int32
	for range followers {
		all.Go(func() {
			if err := follow(ctx, server, refuge, plansName, &ready, askForPlan); err != nil && ctx.Err() == nil {
				failed.Add(1)
			}
		})
	}
	for ready.Load()+failed.Load() < followers && ctx.Err() == nil {
		pauseFor(ctx, followerAsks)
	}
	commands, cpu, err := loadOf(ctx, server)
	if err == nil {
		fmt.Printf("%d followers: %.0f commands/s and %.0f %% of a CPU on each server; %d have failed\n", followers, commands, 100*cpu, failed.Load())
	}
	stop()
	all.Wait()
	return err
}

// storePlan stores a text instead of a plan in the server's refuge database. The text is about as long as a plan for three servers.
func storePlan(server *redistest.Server, refuge int) error {
	conn, err := server.Dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := conn.Do("SELECT", refuge); err != nil {
		return err
	}
	_, err = conn.Do("SET", noticeKey, strings.Repeat("x", 700))
	return err
}

// loadOf measures how many commands a server executes per second, and how much CPU time it uses per second. The
// duration of the measurement is followersRun.
func loadOf(ctx context.Context, server *redistest.Server) (commands, cpu float64, err error) {
	before, err := usageOf(server)
	if err != nil {
		return 0, 0, err
	}
	pauseFor(ctx, followersRun)
	after, err := usageOf(server)
	seconds := followersRun.Seconds()
	return (after.commands - before.commands) / seconds, (after.cpuSeconds - before.cpuSeconds) / seconds, err
}

// follow imitates a proxy with topology.store: follow. Until ctx ends, it sends the same requests to a server as such a
// proxy, on a connection with this name. When it begins, it increments the counter ready. ask makes one request for the plan.
func follow(ctx context.Context, server *redistest.Server, refuge int, name string, ready *atomic.Int32, ask func(*redistest.Conn) error) error {
	conn, err := redistest.Dial(server.Addr(), 0)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := sendTogether(conn, [][]any{{"SELECT", refuge}, {"CLIENT", "SETNAME", name}}); err != nil {
		return err
	}
	checks := config.DefaultPool().Health
	prober := health.NewProber(pace.Real{}, health.Target{Network: "tcp", Address: server.Addr(), Timeout: time.Duration(checks.Timeout),
		ClientName: "ringmain-follower", Writable: true, UsageInterval: 5 * time.Second})
	defer func() { _ = prober.Close() }()
	ready.Add(1)
	nextCheck := time.Now()
	for ctx.Err() == nil {
		if now := time.Now(); !now.Before(nextCheck) {
			prober.Probe(ctx)
			nextCheck = now.Add(time.Duration(checks.Interval))
		}
		if err := ask(conn); err != nil {
			return err
		}
		pauseFor(ctx, followerAsks)
	}
	return nil
}

// readPlanHead is the command that reads a notice's run id, fleet and epoch.
var readPlanHead = []any{"GETRANGE", noticeKey, 0, 127}

func askForPlan(conn *redistest.Conn) error { return sendTogether(conn, withTokens(readPlanHead)) }

func pauseFor(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// usage is what a server has done since its start.
type usage struct {
	commands, cpuSeconds float64
	bytes                float64 // in both directions
	roundTrips           float64 // its reads from sockets
	writes               float64 // changes of its data
	lists, dials         float64 // CLIENT LIST calls, and new connections
}

func usageOf(server *redistest.Server) (u usage, err error) {
	text, err := server.Do("INFO", "everything")
	if err != nil {
		return u, err
	}
	for line := range strings.Lines(fmt.Sprint(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		n, _ := strconv.ParseFloat(value, 64)
		switch name {
		case "total_commands_processed":
			u.commands = n
		case "total_net_input_bytes", "total_net_output_bytes":
			u.bytes += n
		case "total_connections_received":
			u.dials = n
		case "cmdstat_client|list":
			_, _ = fmt.Sscanf(value, "calls=%f", &u.lists) // otherwise 0
		case "total_reads_processed":
			u.roundTrips = n
		case "rdb_changes_since_last_save":
			u.writes = n
		case "used_cpu_sys", "used_cpu_user":
			u.cpuSeconds += n
		}
	}
	return u, nil
}
