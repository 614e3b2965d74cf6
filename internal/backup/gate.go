package backup

import (
	"bufio"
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

	"ringmain/internal/move"
)

const (
	// maxGuests limits the connections to a Gate. A proxy needs two for each file.
	maxGuests = 1024
	// maxLoading is how many servers load their files at a time.
	maxLoading = 4
	// handshakeTime limits the TLS handshake of a connection.
	handshakeTime = 10 * time.Second
)

// Gate lets a proxy read files, also from another machine. Local servers load them, and the Gate passes connections on from one TLS
// port, by the server name in the handshake. Its certificate and password last as long as it does. One goroutine may use it at a time.
type Gate struct {
	listener net.Listener
	// These are as in move.Files.
	address, certificate, password string
	stop                           context.CancelFunc
	work                           sync.WaitGroup

	loaded []string // the paths of the files

	mu         sync.Mutex
	loader     Loader
	files      map[string]*offered // by server name
	overdrafts map[string]int64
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
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("%w: give an address of this machine with --offer", err)
	}
	sum := sha256.Sum256(certificate.Certificate[0])
	ctx, stop := context.WithCancel(context.Background())
	g := &Gate{loader: loader, listener: listener, certificate: hex.EncodeToString(sum[:]), password: rand.Text(), stop: stop}
	g.address = net.JoinHostPort(host, strconv.Itoa(listener.Addr().(*net.TCPAddr).Port))
	g.work.Go(func() {
		g.accept(ctx, &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS13})
	})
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

// OfferNothing is Offer for an empty server. A preview of it tells the Gate with which encodings to load the files.
func (g *Gate) OfferNothing(ctx context.Context) (move.Files, error) {
	const name = "an empty file"
	loader := g.unload()
	s, err := loader.start(ctx, Input{Path: name}, readerOptions(g.password))
	if err != nil {
		return move.Files{}, err
	}
	g.add(0, &offered{server: s})
	return g.describe([]string{name}), nil
}

// Offer loads files in place of the earlier ones, unless these are the same, and returns how a proxy reads them. It calls report with
// texts for progress.Set.
func (g *Gate) Offer(ctx context.Context, batch Inputs, report func(string)) (move.Files, error) {
	var paths, names []string
	for _, in := range batch {
		paths, names = append(paths, in.location()), append(names, in.Name())
	}
	if slices.Equal(paths, g.loaded) {
		return g.describe(names), nil
	}
	loader := g.unload()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var loading sync.WaitGroup
	turns := make(chan struct{}, maxLoading)
	for i, in := range batch {
		if turns <- struct{}{}; ctx.Err() != nil {
			break
		}
		report("a local server to load " + in.Path)
		loading.Go(func() {
			defer func() { <-turns }()
			file, err := loader.offer(ctx, in, g.password)
			if err != nil {
				fail(err)
				return
			}
			file.facts.Disjoint = batch.areDisjoint()
			g.add(i, file)
		})
	}
	if loading.Wait(); ctx.Err() != nil {
		return move.Files{}, context.Cause(ctx)
	}
	g.loaded = paths
	return g.describe(names), nil
}

func (g *Gate) describe(names []string) move.Files {
	return move.Files{Address: g.address, Certificate: g.certificate, Password: g.password, Names: names}
}

func (g *Gate) add(index int, file *offered) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.files[move.FileHost(index)] = file
}

// unload ends the servers, and returns the Loader for the next ones.
func (g *Gate) unload() Loader {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, file := range g.files {
		file.close()
	}
	g.files = map[string]*offered{}
	g.loaded = nil
	return g.loader
}

// GrantOverdrafts takes the homes of the whole preview, see move.StrayHome.Overdraft.
func (g *Gate) GrantOverdrafts(homes []move.StrayHome) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.overdrafts = map[string]int64{}
	for _, home := range homes {
		g.overdrafts[home.Node] = home.Overdraft()
	}
}

// Close ends the servers and the connections, and waits for that.
func (g *Gate) Close() {
	g.stop()
	_ = g.listener.Close()
	g.unload()
	g.work.Wait()
}

func (g *Gate) accept(ctx context.Context, secure *tls.Config) {
	guests := make(chan struct{}, maxGuests)
	for {
		conn, err := g.listener.Accept()
		if err != nil {
			return // a proxy that cannot connect says so
		}
		select {
		case guests <- struct{}{}:
			g.work.Go(func() {
				g.pass(ctx, conn, secure)
				<-guests
			})
		default:
			_ = conn.Close()
		}
	}
}

// pass connects a guest to its server or file, until either of them or ctx ends.
func (g *Gate) pass(ctx context.Context, conn net.Conn, secure *tls.Config) {
	records := &gathering{Conn: conn}
	guest := tls.Server(records, secure)
	hangUp := func() { _ = conn.Close() }
	defer hangUp()
	defer context.AfterFunc(ctx, hangUp)()
	greeting, cancel := context.WithTimeout(ctx, handshakeTime)
	defer cancel()
	if guest.HandshakeContext(greeting) != nil {
		return
	}
	g.mu.Lock()
	file := g.files[guest.ConnectionState().ServerName]
	g.mu.Unlock()
	if file == nil {
		return
	}
	in := bufio.NewReaderSize(guest, maxRequest)
	if isGreeted(in) {
		records.isOn = true
		g.serveFile(in, guest, file)
		return
	}
	server, err := (&net.Dialer{Timeout: handshakeTime}).DialContext(ctx, "tcp", file.server.Address)
	if err != nil {
		return
	}
	var requests sync.WaitGroup
	requests.Go(func() {
		_, _ = io.Copy(server, in) // any end is the end of both
		_ = server.Close()
	})
	_, _ = io.Copy(guest, server)
	hangUp()
	requests.Wait()
}
