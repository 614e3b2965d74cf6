package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"ringmain/internal/testkit/redistest"
)

// etcdKey is the key of the counter in etcd.
const etcdKey = "counter"

// etcdFleet has three members of etcd with default settings. With these settings, a majority of the members
// syncs each change to disk before etcd acknowledges the change.
type etcdFleet struct {
	members []*redistest.Server
	client  *clientv3.Client // connected to the leader, so that no other member must forward its requests
}

// newEtcd starts the members, and connects to the leader that they elect. The members store their
// data in the folder data.
func newEtcd(ctx context.Context, data string) (*etcdFleet, error) {
	var peers, initial []string
	for i := range servers {
		addr, err := redistest.UnusedAddress()
		if err != nil {
			return nil, err
		}
		peers = append(peers, "http://"+addr)
		initial = append(initial, fmt.Sprintf("m%d=http://%s", i, addr))
	}
	e := &etcdFleet{members: make([]*redistest.Server, servers)}
	errs := make([]error, servers)
	var all sync.WaitGroup
	for i := range servers { // start all at the same time, because no member is ready before a majority runs
		all.Go(func() {
			e.members[i], errs[i] = redistest.Launch(etcdProgram(i, peers[i], strings.Join(initial, ","), data))
		})
	}
	all.Wait()
	err := errors.Join(errs...)
	if err == nil {
		err = e.connect(ctx)
	}
	if err != nil {
		e.close()
		return nil, err
	}
	return e, nil
}

func etcdProgram(i int, peer, initial, data string) redistest.Program {
	return redistest.Program{
		Name: "etcd", Path: "etcd", Missing: "etcd not found: run `make deps`", In: data,
		Args: func(port int, dir string) ([]string, error) {
			client := "http://" + net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
			return []string{"--name", fmt.Sprintf("m%d", i), "--data-dir", filepath.Join(dir, "data"),
				"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
				"--listen-client-urls", client, "--advertise-client-urls", client,
				"--initial-cluster", initial, "--initial-cluster-state", "new",
				"--logger", "zap", "--log-level", "error"}, nil
		},
	}
}

// connect connects to the leader and creates the key.
func (e *etcdFleet) connect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	for {
		for _, m := range e.members {
			c, err := clientv3.New(clientv3.Config{Endpoints: []string{m.Addr()}, Context: context.WithoutCancel(ctx), Logger: zap.NewNop()})
			if err != nil {
				return err
			}
			status, err := c.Status(ctx, m.Addr())
			if err == nil && status.Leader != 0 && status.Leader == status.Header.MemberId {
				e.client = c
				_, err := c.Put(ctx, etcdKey, "0")
				return err
			}
			_ = c.Close()
			if ctx.Err() != nil {
				return errors.Join(errors.New("etcd has no leader"), err)
			}
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (e *etcdFleet) close() {
	if e.client != nil {
		_ = e.client.Close()
	}
	for _, m := range e.members {
		if m != nil {
			m.Close()
		}
	}
}

// etcdValue is a state of the counter: its number, and etcd's revision of the key at that time.
type etcdValue struct{ number, revision int64 }

// read returns the current state of the counter.
func (e *etcdFleet) read(ctx context.Context) (etcdValue, error) {
	r, err := e.client.Get(ctx, etcdKey)
	if err != nil || len(r.Kvs) != 1 {
		return etcdValue{}, errors.Join(err, errors.New("etcd has lost the counter"))
	}
	n, err := strconv.ParseInt(string(r.Kvs[0].Value), 10, 64)
	return etcdValue{n, r.Kvs[0].ModRevision}, err
}

// increment adds 1 to the counter with compare-and-swap, and tries again until this succeeds. The first attempt expects the
// value in known. A failed attempt returns the current value, which the next attempt expects. So every attempt takes only
// one round trip.
func (e *etcdFleet) increment(ctx context.Context, known *etcdValue) error {
	for {
		next := strconv.FormatInt(known.number+1, 10)
		r, err := e.client.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision(etcdKey), "=", known.revision)).
			Then(clientv3.OpPut(etcdKey, next)).
			Else(clientv3.OpGet(etcdKey)).Commit()
		if err != nil {
			return err
		}
		if r.Succeeded {
			known.number, known.revision = known.number+1, r.Header.Revision
			return nil
		}
		kvs := r.Responses[0].GetResponseRange().Kvs
		if len(kvs) != 1 {
			return errors.New("etcd has lost the counter")
		}
		if known.number, err = strconv.ParseInt(string(kvs[0].Value), 10, 64); err != nil {
			return err
		}
		known.revision = kvs[0].ModRevision
	}
}

// run increments the counter with several clients at the same time. Then it checks that the counter has grown by the number of
// increments.
func (e *etcdFleet) run(ctx context.Context, clients int, duration time.Duration) (sample, int, error) {
	before, err := e.read(ctx)
	if err != nil {
		return sample{}, 0, err
	}
	known := make([]etcdValue, clients)
	for i := range known {
		known[i] = before
	}
	s, n, err := closedLoop(ctx, clients, duration, func(ctx context.Context, client, _ int) error {
		return e.increment(ctx, &known[client])
	})
	if err != nil {
		return sample{}, 0, err
	}
	after, err := e.read(ctx)
	if err == nil && after.number-before.number != int64(n) {
		err = fmt.Errorf("%d increments changed the counter by %d", n, after.number-before.number)
	}
	return s, n, err
}

// etcd is measured with each of these numbers of clients. If there are many clients, most of their attempts fail, because
// another client has changed the key. So it would be unfair to measure etcd only with many clients.
var etcdClients = []int{1, 4, manyClients}

func etcdSide(clients int) string { return fmt.Sprintf("etcd, c=%d", clients) }

// etcdCase returns the case that compares a counter on a quorum with a counter in etcd.
func (q *quorumFleet) etcdCase(e *etcdFleet) *loadCase {
	ours := &counterLoad{addr: q.proxy.Addr(), clients: manyClients, pipeline: 1, keys: 1}
	d := &loadCase{name: againstEtcd, clients: manyClients, pipeline: 1, sides: []side{
		{name: countersSide, run: ours.run, proxies: []*redistest.Server{q.proxy}, servers: q.members},
	}}
	for _, n := range etcdClients {
		d.sides = append(d.sides, side{
			name: etcdSide(n), servers: e.members,
			run: func(ctx context.Context, duration time.Duration) (sample, int, error) { return e.run(ctx, n, duration) },
		})
	}
	return d
}
