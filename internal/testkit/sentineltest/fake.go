package sentineltest

import (
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/tidwall/redcon"
)

// Fake imitates a sentinel. The test decides what this sentinel answers. All methods may be called concurrently.
type Fake struct {
	// Address is the sentinel's address, host:port.
	Address string

	pubsub redcon.PubSub

	mu       sync.Mutex
	password string
	masters  map[string]state
	next     map[string]state      // see SetPrimaryMidway
	replicas map[string][][]string // by primary: the fields of each replica
	asked    int
}

type state struct {
	host, port string
	epoch      int
}

// NewFake starts a sentinel that runs until the end of the test. At first, it knows no primary.
func NewFake(t testing.TB) *Fake {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &Fake{Address: listener.Addr().String(), masters: map[string]state{}, next: map[string]state{}, replicas: map[string][][]string{}}
	var ended sync.WaitGroup
	ended.Go(func() { _ = redcon.Serve(listener, f.serve, nil, nil) })
	t.Cleanup(func() {
		_ = listener.Close()
		ended.Wait()
	})
	return f
}

// SetPrimary sets the address of a primary, and the epoch of this configuration. master is the primary's name. If announced is
// true, the sentinel publishes the change, as it does after a failover.
func (f *Fake) SetPrimary(master, address string, epoch int, announced bool) {
	host, port, _ := net.SplitHostPort(address)
	f.mu.Lock()
	f.masters[master] = state{host, port, epoch}
	f.mu.Unlock()
	if announced {
		f.pubsub.Publish("+switch-master", master+" 127.0.0.1 1 "+host+" "+port)
	}
}

// SetPrimaryMidway is like SetPrimary, but the change happens between two questions: right after the next SENTINEL MASTER.
func (f *Fake) SetPrimaryMidway(master, address string, epoch int) {
	host, port, _ := net.SplitHostPort(address)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.next[master] = state{host, port, epoch}
}

// AddReplica lists a replica for the primary with the name master. follows is the address from which the replica gets its data.
func (f *Fake) AddReplica(master, address, follows, flags string) {
	host, port, _ := net.SplitHostPort(address)
	primaryHost, primaryPort, _ := net.SplitHostPort(follows)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.replicas[master] = append(f.replicas[master], []string{"ip", host, "port", port, "flags", flags, "master-host", primaryHost, "master-port", primaryPort})
}

// Forget removes a primary.
func (f *Fake) Forget(master string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.masters, master)
}

// Asked returns how many times a client has asked for a primary.
func (f *Fake) Asked() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.asked
}

// RequirePassword makes the sentinel require a password.
func (f *Fake) RequirePassword(password string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.password = password
}

// serve executes one command of a client.
func (f *Fake) serve(conn redcon.Conn, cmd redcon.Command) {
	f.mu.Lock()
	defer f.mu.Unlock()
	args := make([]string, len(cmd.Args))
	for i, a := range cmd.Args {
		args[i] = string(a)
	}
	command := strings.ToLower(args[0])
	if command == "auth" && args[len(args)-1] == f.password {
		conn.SetContext(f.password)
		conn.WriteString("OK")
		return
	}
	if known, _ := conn.Context().(string); known != f.password {
		conn.WriteError("NOAUTH Authentication required.")
		return
	}
	switch {
	case command == "subscribe":
		for _, channel := range args[1:] {
			f.pubsub.Subscribe(conn, channel)
		}
	case command == "sentinel" && len(args) == 3:
		f.answer(conn, strings.ToLower(args[1]), args[2])
	case command == "client":
		conn.WriteString("OK")
	default:
		conn.WriteError("ERR unknown command '" + args[0] + "'")
	}
}

// answer replies to a SENTINEL command. question is the subcommand, such as "master", and name is the name of a primary.
func (f *Fake) answer(conn redcon.Conn, question, name string) {
	s, known := f.masters[name]
	switch {
	case question == "master" && !known:
		f.asked++
		conn.WriteError("ERR No such master with that name")
	case question == "master":
		f.asked++
		conn.WriteAny([]string{"name", name, "ip", s.host, "port", s.port, "config-epoch", strconv.Itoa(s.epoch)})
		if next, ok := f.next[name]; ok {
			f.masters[name] = next
			delete(f.next, name)
		}
	case question == "replicas":
		conn.WriteAny(f.replicas[name])
	case !known:
		conn.WriteNull()
	default:
		conn.WriteArray(2)
		conn.WriteBulkString(s.host)
		conn.WriteBulkString(s.port)
	}
}

// ForgetReplicas removes the replicas of a primary.
func (f *Fake) ForgetReplicas(master string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.replicas, master)
}
