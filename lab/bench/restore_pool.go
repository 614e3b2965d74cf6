package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"ringmain/internal/testkit/redistest"
)

// restorePool has the processes of a restoreCase. The first of its servers are the primaries.
type restorePool struct {
	restoreCase
	servers fleet
	binary  string
	proxy   *redistest.Server
}

func (p *restorePool) close() { p.servers.close() }

func (p *restorePool) path(name string) string { return filepath.Join(p.proxy.Dir(), name) }

func (p *restorePool) command(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, p.binary, append(args, "--config", p.path("config.yaml"))...)
}

func runQuietly(command *exec.Cmd) error {
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", command.Args, err, out)
	}
	return nil
}

func (p *restorePool) start(ctx context.Context) error {
	settings, copies := []string{"repl-diskless-sync-delay", "0", "maxmemory", "4gb", "lazyfree-lazy-user-flush", "yes"}, 1
	if p.durable {
		settings, copies = append(settings, "appendonly", "yes"), 2
	}
	program, err := redistest.Redis(settings...)
	if err != nil {
		return err
	}
	for range copies * p.nodes {
		s, err := redistest.Launch(program)
		if err != nil {
			return err
		}
		p.servers.nodes = append(p.servers.nodes, s)
	}
	var nodes []string
	addresses := p.servers.addresses()
	for i := range p.nodes {
		node := fmt.Sprintf("name: s%d, address: %q", i, addresses[i])
		if p.durable {
			node += fmt.Sprintf(", replicas: [%q]", addresses[p.nodes+i])
		}
		nodes = append(nodes, "{"+node+"}")
	}
	admin, err := redistest.UnusedAddress()
	if err != nil {
		return err
	}
	args := func(port int, dir string) ([]string, error) {
		const text = "listeners: ['127.0.0.1:%d']\nadmin: {address: %q}\ntopology: {sole_proxy: true}\npools: {main: {managed: true, nodes: [%s]}}\n"
		file := filepath.Join(dir, "config.yaml")
		return []string{"--config", file}, os.WriteFile(file, fmt.Appendf(nil, text, port, admin, strings.Join(nodes, ", ")), 0o600)
	}
	t, err := p.servers.add(ringmain, redistest.Program{Name: ringmain, Path: p.binary, Ready: getWorks, Args: args})
	if err != nil {
		return err
	}
	p.proxy = t.server
	return p.awaitCalm(ctx)
}

// awaitCalm waits until the replicas follow, and no server works in the background.
func (p *restorePool) awaitCalm(ctx context.Context) error {
	for i, s := range p.servers.nodes {
		lines := []string{"aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0", "lazyfree_pending_objects:0"}
		if i >= p.nodes {
			lines = append(lines, "master_link_status:up")
		}
		for len(lines) > 0 && ctx.Err() == nil {
			if info, _ := s.Do("INFO"); strings.Contains(fmt.Sprint(info), lines[0]) {
				lines = lines[1:]
			} else {
				pauseFor(ctx, 50*time.Millisecond)
			}
		}
	}
	return ctx.Err()
}

// restoredKey returns the command that creates a key.
func restoredKey(i int) []any {
	key, text := movedKey(i), rand.Text()
	switch i % 10 {
	case 0:
		return []any{"HSET", key, "token", text, "user", i}
	case 1:
		return []any{"RPUSH", key, text, i}
	case 2:
		return []any{"SADD", key, text, i}
	case 3:
		return []any{"ZADD", key, i, text, 1, "one"}
	case 4:
		return []any{"XADD", key, "1-1", "token", text}
	}
	for len(text) < movedValue {
		text += rand.Text()
	}
	return []any{"SET", key, text[:movedValue]}
}

// fillAndSave writes the keys, their backup, and a file of commands for each node.
func (p *restorePool) fillAndSave(ctx context.Context) error {
	if err := fill(p.proxy.Addr(), p.keys, restoredKey); err != nil {
		return err
	}
	if err := fill(p.proxy.Addr(), p.keys/3, func(i int) []any { return []any{"EXPIRE", movedKey(3 * i), 86400} }); err != nil {
		return err
	}
	if err := p.onPrimaries(writeRestores); err != nil {
		return err
	}
	return runQuietly(p.command(ctx, "backup", p.path("backup")))
}

// onPrimaries calls work for all at once, each with the path of its file of commands.
func (p *restorePool) onPrimaries(work func(s *redistest.Server, path string) error) error {
	errs := make([]error, p.nodes)
	var all sync.WaitGroup
	for i := range errs {
		all.Go(func() { errs[i] = work(p.servers.nodes[i], p.path("commands-"+strconv.Itoa(i))) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// restoresOfPage is a script that takes a cursor, and returns the next one and the RESTORE commands for the keys in between.
const restoresOfPage = `
local page, out = redis.call('SCAN', ARGV[1], 'MATCH', 'key:*', 'COUNT', 1000), {}
for _, key in ipairs(page[2]) do
  local command, expires = {'RESTORE', key, '0', redis.call('DUMP', key)}, redis.call('PEXPIRETIME', key)
  if expires > 0 then command[3], command[5] = string.format('%d', expires), 'ABSTTL' end
  out[#out + 1] = '*' .. #command .. '\r\n'
  for _, word in ipairs(command) do out[#out + 1] = '$' .. #word .. '\r\n' .. word .. '\r\n' end
end
return {page[1], table.concat(out)}`

func writeRestores(s *redistest.Server, path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	out := bufio.NewWriter(file)
	for cursor := any("0"); ; {
		reply, err := s.Do("EVAL", restoresOfPage, 0, cursor)
		if err != nil {
			return err
		}
		page := reply.([]any)
		fmt.Fprint(out, page[1])
		if cursor = page[0]; cursor == "0" {
			return errors.Join(out.Flush(), file.Sync())
		}
	}
}

// timeRefill flushes the pool, and returns how long refill takes to bring all keys back.
func (p *restorePool) timeRefill(ctx context.Context, refill func() error) (time.Duration, error) {
	if _, err := p.proxy.Do("FLUSHALL"); err != nil {
		return 0, err
	}
	if p.durable { // so that each round begins with empty files
		for _, s := range p.servers.nodes {
			_, _ = s.Do("BGREWRITEAOF") // one may be running
		}
	}
	if err := p.awaitCalm(ctx); err != nil {
		return 0, err
	}
	began := time.Now()
	if err := refill(); err != nil {
		return 0, err
	}
	took := time.Since(began)
	if n, err := p.proxy.Do("DBSIZE"); n != int64(p.keys) {
		return 0, fmt.Errorf("the pool has %v keys (%v)", n, err)
	}
	return took, p.awaitCalm(ctx)
}

func (p *restorePool) pipe(ctx context.Context) error {
	return p.onPrimaries(func(s *redistest.Server, path string) error {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		command := exec.CommandContext(ctx, "redis-cli", "-p", fmt.Sprint(s.Port()), "--pipe")
		command.Stdin = file
		return runQuietly(command)
	})
}

// restore returns the peaks of the resident memory, in bytes.
func (p *restorePool) restore(ctx context.Context) (ofCommand, ofProxy int64, err error) {
	server, _ := redistest.ServerPath()
	command := p.command(ctx, "restore", p.path("backup"), "--yes", "--server", server)
	var out bytes.Buffer
	command.Stdout, command.Stderr = &out, &out
	if err := command.Start(); err != nil {
		return 0, 0, err
	}
	watchPeak := func(pid int) func() int64 {
		first, _ := residentBytes(pid)
		growth := watchMemory(pid)
		return func() int64 { return first + growth() }
	}
	commandPeak, proxyPeak := watchPeak(command.Process.Pid), watchPeak(p.proxy.Pid())
	if err = command.Wait(); err != nil {
		err = fmt.Errorf("ringmain restore: %w\n%s", err, &out)
	}
	return commandPeak(), proxyPeak(), err
}
