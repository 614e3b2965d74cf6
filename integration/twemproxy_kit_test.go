package integration

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
	"ringmain/router"
)

// placementCase is a pool in which twemproxy and router must place keys on the same servers.
type placementCase struct {
	distribution, hash, tag string
	// servers are the servers for the router. An Address may be the path of a socket. A server gets an alias for
	// twemproxy if its Name is not the one that twemproxy derives from the Address.
	servers []router.Server
}

func (c placementCase) String() string {
	return fmt.Sprintf("%s, %s, tag %q, %d servers", c.distribution, c.hash, c.tag, len(c.servers))
}

// snapshot returns the case for the router.
func (c placementCase) snapshot() (*router.Snapshot, error) {
	return router.New(1, []router.Pool{{
		Name: "main", HashTag: c.tag, Distribution: c.distribution, Hash: c.hash, Servers: c.servers,
	}}, nil)
}

// pool returns the case for twemproxy's configuration.
func (c placementCase) pool(name string) redistest.TwemproxyPool {
	p := redistest.TwemproxyPool{Name: name, Distribution: c.distribution, Hash: c.hash}
	for _, s := range c.servers {
		line := fmt.Sprintf("%s:%d", s.Address, s.Weight)
		if s.Name != s.Address && s.Name+":11211" != s.Address && s.Name != s.Address+":" {
			line += " " + s.Name
		}
		p.Servers = append(p.Servers, line)
	}
	if c.tag != "" {
		p.More = []string{"hash_tag", strconv.Quote(c.tag)}
	}
	return p
}

// numberedServers starts n servers that answer GET with their own number, from 0, and a hash of the key. They run
// until the end of the test.
func numberedServers(t *testing.T, n int) []string {
	t.Helper()
	addresses := make([]string, n)
	for i := range addresses {
		addresses[i] = numberedServer(t, "127.0.0.1:0", i)
	}
	return addresses
}

// numberedServer starts server number n at an address, whose port may be 0, or at the path of a socket.
func numberedServer(t *testing.T, address string, n int) string {
	t.Helper()
	network := "tcp4"
	if filepath.IsAbs(address) {
		network = "unix"
	}
	l, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() { // ends when the listener is closed
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go answerWithNumber(c, n) // ends when twemproxy ends
		}
	}()
	return l.Addr().String()
}

// answerWithNumber serves a connection until it ends.
func answerWithNumber(c net.Conn, n int) {
	defer c.Close()
	r := bufio.NewReaderSize(c, 16<<10)
	var key, out []byte
	for {
		var err error
		if key, err = readGet(r, key[:0]); err != nil {
			return
		}
		out = appendReply(out, n, key)
		if r.Buffered() == 0 {
			if _, err := c.Write(out); err != nil {
				return
			}
			out = out[:0]
		}
	}
}

// appendReply appends the reply of server n to a GET of key.
func appendReply(b []byte, n int, key []byte) []byte {
	return append(appendAnswer(append(b, '+'), n, key), "\r\n"...)
}

// appendAnswer appends the number n and the hash of key.
func appendAnswer(b []byte, n int, key []byte) []byte {
	return strconv.AppendUint(append(strconv.AppendInt(b, int64(n), 10), ' '), xxhash.Sum64(key), 16)
}

// readGet appends the key of the next request, which must be a GET.
func readGet(r *bufio.Reader, key []byte) ([]byte, error) {
	const start = "*2\r\n$3\r\nGET\r\n$"
	b, err := r.Peek(len(start))
	if err != nil {
		return nil, err
	}
	if !bytes.EqualFold(b, []byte(start)) {
		return nil, fmt.Errorf("not a GET: %q", b)
	}
	_, _ = r.Discard(len(start)) // cannot fail after Peek
	line, err := r.ReadSlice('\n')
	if err != nil {
		return nil, err
	}
	n, err := strconv.Atoi(string(bytes.TrimSuffix(line, []byte("\r\n"))))
	if err != nil {
		return nil, err
	}
	key = slices.Grow(key, n+2)[:n+2]
	_, err = io.ReadFull(r, key)
	return key[:n], err
}

// placementKeys returns n keys of all kinds that hash functions and tags treat differently. They are always the same.
func placementKeys(n int) [][]byte {
	rng := rand.New(rand.NewPCG(11, 11))
	random := func(n int) []byte {
		b := make([]byte, n)
		for i := range b {
			b[i] = byte(rng.Uint32())
		}
		return b
	}
	words := []string{"", "user", "ключ", "鍵", "é", "{", "}", "{}", "$", "$$", "x", "\x80", "\xff", "\r\n", "session:42"}
	keys := make([][]byte, n)
	for i := range keys {
		switch k := i % 20; {
		case k < 4:
			keys[i] = fmt.Appendf(nil, "key:%d", rng.Uint32N(1e9))
		case k < 6:
			keys[i] = strconv.AppendInt(nil, int64(i), 10)
		case k < 9:
			keys[i] = random(1 + rng.IntN(40))
		case k < 15:
			for range 2 + rng.IntN(6) {
				keys[i] = append(keys[i], words[rng.IntN(len(words))]...)
			}
			keys[i] = append(keys[i], random(rng.IntN(3))...)
		case k < 16:
			keys[i] = fmt.Appendf(nil, "a%d{}{tag%d}", rng.Uint32(), rng.Uint32N(50))
		case k < 17:
			keys[i] = fmt.Appendf(nil, "a}%d{tag%d}b}", rng.Uint32(), rng.Uint32N(500))
		case k < 18:
			keys[i] = fmt.Appendf(nil, "$%d$é{%d", rng.Uint32N(500), rng.Uint32())
		case i%400 == 19:
			keys[i] = random(1 + rng.IntN(6<<10))
		default:
			keys[i] = random(40 + rng.IntN(200))
		}
		if len(keys[i]) == 0 {
			keys[i] = []byte("x") // the empty key has its own test
		}
	}
	return keys
}

// keysAtOnce is the number of keys in one pipeline: twemproxy needs 16 KiB for each pending request.
const keysAtOnce = 2500

// keyBatch has keys, and a pipeline with a GET for each.
type keyBatch struct {
	keys [][]byte
	gets []byte
}

func batchesOf(keys [][]byte) []keyBatch {
	var all []keyBatch
	for some := range slices.Chunk(keys, keysAtOnce) {
		all = append(all, keyBatch{some, getsOf(some)})
	}
	return all
}

// getsOf returns a pipeline of GETs.
func getsOf(keys [][]byte) []byte {
	var b []byte
	for _, key := range keys {
		b = fmt.Appendf(b, "*2\r\n$3\r\nGET\r\n$%d\r\n%s\r\n", len(key), key)
	}
	return b
}

// comparePlacement runs one twemproxy for all cases, and reports every case in which the router places a key on
// a different server from twemproxy.
func comparePlacement(t *testing.T, cases []placementCase, batches []keyBatch) {
	t.Helper()
	tier.All(t, "needs twemproxy")
	var pools []redistest.TwemproxyPool
	for i, c := range cases {
		pools = append(pools, c.pool("p"+strconv.Itoa(i)))
	}
	// Only the last pool has no Unix socket, so it is not for a case.
	pools = append(pools, placementCase{"modula", "md5", "", cases[0].servers[:1]}.pool("last"))
	program, err := redistest.TwemproxyOf(pools...)
	if err != nil {
		t.Fatal(err)
	}
	server := redistest.StartProgram(t, program)
	defer server.Kill()
	for i, c := range cases {
		if err := compareCase(server.TwemproxySocket(pools[i].Name), c, batches); err != nil {
			t.Errorf("%v: %v", c, err)
		}
	}
}

// compareCase compares one case with the twemproxy at address.
func compareCase(address string, c placementCase, batches []keyBatch) error {
	snapshot, err := c.snapshot()
	if err != nil {
		return err
	}
	return comparePlaces(address, batches, func(key []byte) int { return int(snapshot.Pick(router.ByRoutes, key).Server) })
}

// comparePlaces asks the twemproxy at address, in front of numbered servers, which server has each key. ours returns
// the number that Ringmain chooses.
func comparePlaces(address string, batches []keyBatch, ours func(key []byte) int) error {
	conn, err := redistest.Dial(address, 5*time.Minute)
	if err != nil {
		return err
	}
	defer conn.Close()
	replies := bufio.NewReaderSize(conn.Conn, 64<<10)
	differ, asked, example := 0, 0, ""
	var want []byte
	for _, b := range batches {
		if _, err := conn.Write(b.gets); err != nil {
			return err
		}
		for _, key := range b.keys {
			got, err := replies.ReadSlice('\n')
			if err != nil {
				return fmt.Errorf("key %d, %.40q: %w", asked, key, err)
			}
			asked++
			want = appendReply(want[:0], ours(key), key)
			if bytes.Equal(got, want) {
				continue
			}
			if differ++; differ == 1 {
				example = fmt.Sprintf("%.40q: %q, Ringmain: %q", key, got, want)
			}
		}
	}
	if differ > 0 {
		return fmt.Errorf("%d of %d keys differ: %s", differ, asked, example)
	}
	return nil
}
