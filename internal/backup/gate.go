package backup

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"io"
	"math/big"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"ringmain/internal/localserver"
	"ringmain/internal/pools/move"
)

const (
	// maxGuests limits the connections to a Gate. A proxy needs one for each file.
	maxGuests = 1024
	// handshakeTime limits the TLS handshake of a connection.
	handshakeTime = 10 * time.Second
)

// Gate lets a proxy read files, also from another machine. Local servers load them, and the Gate passes connections on from one TLS
// port, by the server name in the handshake. Its certificate and password last as long as it does. One goroutine may use it at a time.
type Gate struct {
	loader   Loader
	listener net.Listener
	// These are as in move.Files.
	address, certificate, password string
	stop                           context.CancelFunc
	work                           sync.WaitGroup

	mu      sync.Mutex
	servers map[string]*localserver.Server // by server name
	loaded  []string                       // the paths of their files
}

// OpenGate listens at an address that the proxy can reach, whose port may be 0. For a host name, it listens on all addresses.
// The caller must call Close, unless there is an error.
func OpenGate(address string, loader Loader) (*Gate, error) {
	certificate, err := newCertificate()
	if err != nil {
		return nil, err
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if net.ParseIP(host) == nil && host != "localhost" { // to the machine itself, its name is often a loopback address
		address = ":" + port
	}
	listener, err := tls.Listen("tcp", address, &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS13})
	if err != nil {
		return nil, fmt.Errorf("%w: give an address of this machine with --offer", err)
	}
	sum := sha256.Sum256(certificate.Certificate[0])
	ctx, stop := context.WithCancel(context.Background())
	g := &Gate{loader: loader, listener: listener, certificate: hex.EncodeToString(sum[:]), password: rand.Text(), stop: stop}
	g.address = net.JoinHostPort(host, strconv.Itoa(listener.Addr().(*net.TCPAddr).Port))
	g.work.Go(func() { g.accept(ctx) })
	return g, nil
}

func newCertificate() (tls.Certificate, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1)} // the proxy compares only the digest
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, err
}

// Offer loads files in place of the earlier ones, unless these are the same, and returns how a proxy reads them. It calls report with
// texts for progress.Set.
func (g *Gate) Offer(ctx context.Context, batch Inputs, report func(string)) (move.Files, error) {
	files := move.Files{Address: g.address, Certificate: g.certificate, Password: g.password}
	var paths []string
	for _, in := range batch {
		paths = append(paths, in.Path)
		files.Names = append(files.Names, in.Name())
	}
	if slices.Equal(paths, g.loaded) {
		return files, nil
	}
	g.unload()
	for i, in := range batch {
		report("a local server to load " + in.Path)
		s, err := g.loader.load(ctx, in, g.password)
		if err != nil {
			return move.Files{}, err
		}
		g.mu.Lock()
		g.servers[move.FileHost(i)] = s
		g.mu.Unlock()
	}
	g.loaded = paths
	return files, nil
}

func (g *Gate) unload() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, s := range g.servers {
		s.Kill()
	}
	g.servers = map[string]*localserver.Server{}
	g.loaded = nil
}

// Close ends the servers and the connections, and waits for that.
func (g *Gate) Close() {
	g.stop()
	_ = g.listener.Close()
	g.unload()
	g.work.Wait()
}

func (g *Gate) accept(ctx context.Context) {
	guests := make(chan struct{}, maxGuests)
	for {
		conn, err := g.listener.Accept()
		if err != nil {
			return // a proxy that cannot connect says so
		}
		select {
		case guests <- struct{}{}:
			g.work.Go(func() {
				g.pass(ctx, conn.(*tls.Conn))
				<-guests
			})
		default:
			_ = conn.Close()
		}
	}
}

// pass connects a guest to its server, until either of them or ctx ends.
func (g *Gate) pass(ctx context.Context, guest *tls.Conn) {
	hangUp := func() { _ = guest.NetConn().Close() }
	defer hangUp()
	defer context.AfterFunc(ctx, hangUp)()
	greeting, cancel := context.WithTimeout(ctx, handshakeTime)
	defer cancel()
	if guest.HandshakeContext(greeting) != nil {
		return
	}
	g.mu.Lock()
	s := g.servers[guest.ConnectionState().ServerName]
	g.mu.Unlock()
	if s == nil {
		return
	}
	server, err := new(net.Dialer).DialContext(greeting, "tcp", s.Address)
	if err != nil {
		return
	}
	var requests sync.WaitGroup
	requests.Go(func() {
		_, _ = io.Copy(server, guest) // any end is the end of both
		_ = server.Close()
	})
	_, _ = io.Copy(guest, server)
	hangUp()
	requests.Wait()
}
