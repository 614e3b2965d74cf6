package raftstore

import (
	"crypto/tls"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/testkit/certtest"
)

// useFiles gives member i the files raft.crt and raft.key in dir, like a generated machine.
func (c *cluster) useFiles(i int, dir string) *credentials.CertificateWatch {
	const place = "topology.raft.tls"
	set, both := &c.sets[i], filepath.Join(dir, "raft.crt")
	settings := &config.PoolTLS{CAFile: both, CertFile: both, KeyFile: filepath.Join(dir, "raft.key"), ServerName: "raft"}
	server, err := credentials.ReadCertificates(place, settings.Files(), set.Log, credentials.ForClients)
	succeed(c.t, err)
	client, err := credentials.ReadCertificates(place, settings.Files(), set.Log, credentials.ForServers)
	succeed(c.t, err)
	set.ServerTLS, set.ClientTLS = server.Config, func(address string) *tls.Config { return client.For(address, settings) }
	return credentials.NewCertificateWatch(func() []config.TLSSection {
		return []config.TLSSection{{Path: place, Files: settings.Files(), Settings: settings, Servers: set.Members}}
	}, set.Log)
}

// callAnew sends a request over a new connection.
func (c *cluster) callAnew(from, to int) error {
	w := newWire(&c.sets[from], &atomic.Uint64{}, nil)
	defer w.close()
	return w.call(c.t.Context(), c.sets[to].Address, askStatus, nil, &status{})
}

func TestSharedCertificateIsReplacedInThreeStepsWhileMembersRun(t *testing.T) {
	t.Parallel()
	old, err := certtest.SelfSigned("raft", time.Now().Add(time.Hour))
	succeed(t, err)
	next, err := certtest.SelfSigned("raft", time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC))
	succeed(t, err)
	c, dirs := newCluster(t, 3), []string{t.TempDir(), t.TempDir(), t.TempDir()}
	write := func(i int, files *certtest.Certificate) {
		_, _, err := files.Write(dirs[i], "raft")
		succeed(t, err)
	}
	var watches []*credentials.CertificateWatch
	for i, dir := range dirs {
		write(i, old)
		watches = append(watches, c.useFiles(i, dir))
		c.start(i)
	}
	c.serve()
	for step, files := range []*certtest.Certificate{
		{Cert: slices.Concat(old.Cert, next.Cert), Key: old.Key}, {Cert: slices.Concat(next.Cert, old.Cert), Key: next.Key}, next,
	} {
		for i := range dirs {
			write(i, files)
			if lost := watches[i].Try(t.Context()); len(lost) > 0 { // as in a reload
				t.Fatalf("step %d on member %d would lose %v", step+1, i, lost)
			}
			for pair := range 9 {
				if err := c.callAnew(pair/3, pair%3); err != nil {
					t.Fatalf("after step %d on member %d, %d cannot reach %d: %v", step+1, i, pair/3, pair%3, err)
				}
			}
		}
		restarted := c.followers(c.leader())[0]
		c.stop(restarted)
		watches[restarted] = c.useFiles(restarted, dirs[restarted])
		watches[restarted].Refresh()
		c.start(restarted)
		c.serve()
		put(t, c.members[restarted], "x", fmt.Sprint(step))
		expect(t, c.anyOf(restarted), "x", fmt.Sprint(step))
	}
	for _, end := range watches[0].Ends(time.Now()) {
		if end.NotAfter.Year() != 9999 {
			t.Errorf("still in use: %+v", end)
		}
	}
	write(0, &certtest.Certificate{Cert: slices.Concat(old.Cert, next.Cert), Key: old.Key})
	watches[0].Refresh()
	if watches[0].Enforce(); c.callAnew(0, 1) == nil {
		t.Error("the old key is still accepted")
	}
}

func TestChangedFilesAreTriedOnTheOtherMembers(t *testing.T) {
	t.Parallel()
	old, err := certtest.SelfSigned("raft", time.Now().Add(time.Hour))
	succeed(t, err)
	next, err := certtest.SelfSigned("raft", time.Now().Add(time.Hour))
	succeed(t, err)
	c, dirs := newCluster(t, 3), []string{t.TempDir(), t.TempDir(), t.TempDir()}
	var watches []*credentials.CertificateWatch
	write := func(files *certtest.Certificate, members ...int) {
		for _, i := range members {
			_, _, err := files.Write(dirs[i], "raft")
			succeed(t, err)
			if i < len(watches) {
				watches[i].Refresh()
			}
		}
	}
	loses := func(what string, from int, want ...int) {
		t.Helper()
		var lost []int
		for _, r := range watches[from].Try(t.Context()) {
			if i := slices.IndexFunc(c.sets, func(s Settings) bool { return s.Address == r.Server }); i != from {
				lost = append(lost, i)
			}
		}
		if slices.Sort(lost); !slices.Equal(lost, want) {
			t.Fatalf("with %s, member %d loses %v, want %v", what, from, lost, want)
		}
	}
	write(old, 0, 1, 2)
	for i, dir := range dirs {
		watches = append(watches, c.useFiles(i, dir))
		watches[i].Refresh()
		c.start(i)
	}
	c.serve()

	trusting := &certtest.Certificate{Cert: slices.Concat(old.Cert, next.Cert), Key: old.Key}
	using := &certtest.Certificate{Cert: slices.Concat(next.Cert, old.Cert), Key: next.Key}
	for what, files := range map[string]*certtest.Certificate{"another authority": next, "a key that the others reject": using} {
		write(files, 0)
		loses(what, 0, 1, 2)
		succeed(t, c.callAnew(0, 1))
		write(old, 0)
		loses("the earlier files", 0)
	}
	for step, files := range []*certtest.Certificate{trusting, using, next, using, trusting, old} {
		for i := range dirs {
			write(files, i)
			loses(fmt.Sprint("step ", step+1, " of a rotation and its way back"), i)
		}
	}
	write(next, 0)
	loses("another authority", 0, 1, 2)
	write(next, 1)
	loses("the same files as member 1", 0, 2)
	c.stop(2)
	loses("member 2 down", 0)
}
