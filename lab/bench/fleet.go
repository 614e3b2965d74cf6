package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/testkit/redistest"
)

// Names of the targets in -targets and in the results.
const (
	ringmain  = "ringmain"
	twemproxy = "twemproxy"
	predixy   = "predixy"
	direct    = "direct" // a redis-server without a proxy, for reference
)

// servers is the number of redis-servers behind a proxy.
const servers = 3

// target is a program that redis-benchmark connects to.
type target struct {
	name   string
	server *redistest.Server
	socket string // the path of the Unix socket for clients; "" if they use the server's port
}

// addr returns host:port or unix:/path.
func (t *target) addr() string {
	if t.socket != "" {
		return "unix:" + t.socket
	}
	return t.server.Addr()
}

func (t *target) isProxy() bool { return t.name != direct }

// fleet has all server processes of a measurement.
type fleet struct {
	nodes   []*redistest.Server
	targets []*target
	scratch string // folder for the binary built from this tree; "" if there is none
}

// newFleet starts the redis-servers, but no targets.
func newFleet() (*fleet, error) { return newFleetOf(servers) }

// newFleetOf is newFleet with n servers.
func newFleetOf(n int) (*fleet, error) {
	f := &fleet{}
	for range n {
		s, err := launchRedis()
		if err != nil {
			f.close()
			return nil, err
		}
		f.nodes = append(f.nodes, s)
	}
	return f, nil
}

func launchRedis() (*redistest.Server, error) {
	p, err := redistest.Redis("maxclients", "12000")
	if err != nil {
		return nil, err
	}
	return redistest.Launch(p)
}

// close stops all processes.
func (f *fleet) close() {
	f.removeAll()
	for _, s := range f.nodes {
		s.Close()
	}
	if f.scratch != "" {
		_ = os.RemoveAll(f.scratch)
	}
}

func (f *fleet) addresses() []string {
	var all []string
	for _, s := range f.nodes {
		all = append(all, s.Addr())
	}
	return all
}

// addTargets starts the targets that are listed in o.targets, in the same order.
func (f *fleet) addTargets(ctx context.Context, o options) error {
	for _, name := range o.targets {
		if _, err := f.start(ctx, name, o, 0, false); err != nil {
			return err
		}
	}
	return nil
}

// add starts p as a target.
func (f *fleet) add(name string, p redistest.Program) (*target, error) {
	s, err := redistest.Launch(p)
	if err != nil {
		return nil, err
	}
	t := &target{name: name, server: s}
	f.targets = append(f.targets, t)
	return t, nil
}

// start starts a target by its name. buffer is twemproxy's option -m, or 0 for its default. If socket is set, the target
// listens on a Unix socket.
func (f *fleet) start(ctx context.Context, name string, o options, buffer int, socket bool) (*target, error) {
	p, err := f.program(ctx, name, o)
	if err != nil {
		return nil, err
	}
	args, path := p.Args, ""
	p.Args = func(port int, dir string) ([]string, error) {
		all, err := args(port, dir)
		if name == twemproxy && buffer > 0 {
			all = append(all, "-m", strconv.Itoa(buffer))
		}
		if !socket || err != nil {
			return all, err
		}
		path = filepath.Join(dir, "socket")
		return listenOn(path, name, port, all)
	}
	if socket {
		p.NoPort = true
		p.Ready = func(ctx context.Context, _ string) error { return getWorks(ctx, "unix:"+path) }
	}
	t, err := f.add(name, p)
	if err == nil {
		t.socket = path
	}
	return t, err
}

// listenOn makes a target listen on a Unix socket. args are the arguments with which it listens on port, and the result
// replaces them.
func listenOn(socket, name string, port int, args []string) ([]string, error) {
	switch name {
	case direct:
		return append(args, "--unixsocket", socket), nil
	case ringmain:
		socket = "unix:" + socket
	}
	file := args[slices.IndexFunc(args, filepath.IsAbs)] // the configuration
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	changed := strings.Replace(string(text), fmt.Sprintf("127.0.0.1:%d\n", port), socket+"\n", 1)
	return args, os.WriteFile(file, []byte(changed), 0o600)
}

// removeAll stops all targets.
func (f *fleet) removeAll() {
	for len(f.targets) > 0 {
		f.remove(f.targets[0])
	}
}

// remove stops a target.
func (f *fleet) remove(t *target) {
	t.server.Close()
	f.targets = slices.DeleteFunc(f.targets, func(o *target) bool { return o == t })
}

func (f *fleet) program(ctx context.Context, name string, o options) (redistest.Program, error) {
	switch name {
	case ringmain:
		binary, err := f.ringmainBinary(ctx, o)
		if err != nil {
			return redistest.Program{}, err
		}
		admin, err := redistest.UnusedAddress()
		p := ringmainProgram(binary, f.addresses(), o.loops)
		p.Args = withText(p.Args, "admin: {address: ''}", fmt.Sprintf("admin: {address: %q}", admin)) // as users run it
		if o.spread {
			p.Args = withText(p.Args, "    nodes:", "    spread: ["+strings.Join(quoted(spreadPrefixes()), ", ")+"]\n    nodes:")
		}
		return p, err
	case twemproxy:
		return redistest.Twemproxy(f.addresses(), "ketama", "murmur", "backlog", "4096") // fnv1a_64 puts similar keys on one server
	case predixy:
		return predixyProgram(o.predixy, f.addresses()), nil
	case direct:
		return redistest.Redis("maxclients", "12000")
	}
	return redistest.Program{}, fmt.Errorf("unknown target %q: want %s, %s, %s or %s", name, ringmain, twemproxy, predixy, direct)
}

// ringmainBinary returns the path of a binary of Ringmain. If the options name no binary, ringmainBinary builds one.
func (f *fleet) ringmainBinary(ctx context.Context, o options) (string, error) {
	if o.binary != "" {
		return o.binary, nil
	}
	return f.build(ctx)
}

// build compiles Ringmain from this tree.
func (f *fleet) build(ctx context.Context) (string, error) {
	if f.scratch == "" {
		dir, err := os.MkdirTemp("", "ringmain-bench-")
		if err != nil {
			return "", err
		}
		f.scratch = dir
	}
	binary := filepath.Join(f.scratch, "ringmain")
	const module = "ringmain"
	out, err := exec.CommandContext(ctx, "go", "build", "-buildvcs=false", "-o", binary, module).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("building Ringmain: %w\n%s", err, out)
	}
	return binary, nil
}

// ringmainProgram returns a program that runs Ringmain in front of the given servers. Ringmain has default settings except
// for the number of loops, the limit of clients and the request timeout. The timeout is long, because redis-benchmark
// overloads the servers: with 5,000 clients that send pipelines, requests wait for more than a second. twemproxy has no
// timeout.
func ringmainProgram(binary string, nodes []string, loops int) redistest.Program {
	return redistest.Program{
		Name: "ringmain", Path: binary,
		Env: []string{"RINGMAIN_ACCEPT=other_lists"}, // the compared proxies share servers, and may place keys differently
		Args: func(port int, dir string) ([]string, error) {
			file := filepath.Join(dir, "config.yaml")
			text := fmt.Sprintf("listeners:\n  - address: 127.0.0.1:%d\nloops: %d\n"+
				"limits: {clients: 30000}\npools:\n  main:\n    timeouts: {request: %ds, slow: %[3]ds}\n    nodes: [%[4]s]\n",
				port, loops, int(runLimit.Seconds()), strings.Join(quoted(nodes), ", "))
			return []string{"--config", file}, writeWithoutAdmin(binary, file, text)
		},
		Ready: redistest.AnswersPing,
	}
}

// writeWithoutAdmin writes a configuration that turns the HTTP server off, because several proxies on one machine cannot use
// the same port. Older builds of Ringmain do not know this setting, and get a configuration without it.
func writeWithoutAdmin(binary, file, text string) error {
	if err := os.WriteFile(file, []byte(text+"admin: {address: ''}\n"), 0o600); err != nil {
		return err
	}
	if exec.Command(binary, "check", "--config", file).Run() == nil {
		return nil
	}
	return os.WriteFile(file, []byte(text), 0o600)
}

func quoted(words []string) []string {
	q := make([]string, len(words))
	for i, w := range words {
		q[i] = fmt.Sprintf("%q", w)
	}
	return q
}
