package credentials

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/config"
)

// CertificateWatch keeps the certificates of the configuration in force up to date, also without new connections, and tells when they
// end. Any goroutine may call its methods.
type CertificateWatch struct {
	list func() []config.TLSSection
	log  *slog.Logger

	refreshing sync.Mutex
	sections   atomic.Pointer[[]watchedSection]
	// asked says when Run first saw each server, or last asked it. Only Run uses it.
	asked map[askedServer]time.Time
}

type watchedSection struct {
	config.TLSSection
	certificates *Certificates
	peers        []peer
}

type askedServer struct{ section, address string }

// End is the most urgent certificate of a file or a server.
type End struct {
	// Setting is the path of the file's setting or, for a server, of the section tls. Server is "" for a file.
	Setting, Server string
	Validity
}

// NewCertificateWatch returns a watch that knows nothing before the first Refresh. list returns the sections in force.
func NewCertificateWatch(list func() []config.TLSSection, log *slog.Logger) *CertificateWatch {
	w := &CertificateWatch{list: list, log: log}
	w.sections.Store(new([]watchedSection))
	return w
}

// Refresh reads all files. When it returns, new connections use their contents, if these are valid and lose no server.
func (w *CertificateWatch) Refresh() {
	w.refreshing.Lock()
	defer w.refreshing.Unlock()
	var sections []watchedSection
	isRead, stays := map[*pemFiles]bool{}, map[peer]bool{}
	for _, s := range w.list() {
		f := filesAt(s.Files)
		peers := f.peersOf(s)
		for _, p := range peers {
			stays[p] = true
			if current := f.current.Load(); current != nil {
				f.adopted.LoadOrStore(p, adoption{contents: current})
			}
		}
		if !isRead[f] {
			isRead[f] = true
			f.checking.Lock()
			f.check(s.Path, w.log)
			f.checking.Unlock()
		}
		if s.Settings != nil && s.Settings.Verify == config.VerifyNone { // no connection fails when their certificates end
			s.Servers = nil
		}
		s.Servers = slices.Compact(slices.Sorted(slices.Values(s.Servers)))
		if f.current.Load() != nil {
			sections = append(sections, watchedSection{s, &Certificates{pemFiles: f, place: s.Path, make: ForServers, log: w.log}, peers})
		}
	}
	w.eachPeer(func(c *Certificates, p peer) {
		if !stays[p] {
			c.adopted.Delete(p)
		}
	})
	w.sections.Store(&sections)
}

// Run refreshes every second until ctx ends. Connections can last for months, so it also asks servers for their certificates.
func (w *CertificateWatch) Run(ctx context.Context) error {
	for {
		w.Refresh()
		w.settle(ctx, urgentAsking)
		w.askServers(ctx, time.Now())
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(checkInterval):
		}
	}
}

// maxAsked is how many servers are asked in one round.
const maxAsked = 16

// askServers asks the servers whose turn has come, those that have waited longest first.
func (w *CertificateWatch) askServers(ctx context.Context, now time.Time) {
	asked, sections := map[askedServer]time.Time{}, map[string]watchedSection{}
	var due []askedServer
	for _, s := range *w.sections.Load() {
		sections[s.Path] = s
		for _, address := range s.Servers {
			server := askedServer{s.Path, address}
			if asked[server] = w.asked[server]; asked[server].IsZero() {
				asked[server] = now
			}
			if s.isDue(address, asked[server], now) {
				due = append(due, server)
			}
		}
	}
	slices.SortFunc(due, func(a, b askedServer) int { return asked[a].Compare(asked[b]) })
	var work sync.WaitGroup
	for _, server := range due[:min(len(due), maxAsked)] {
		asked[server] = now
		s := sections[server.section]
		work.Go(func() { s.certificates.ask(ctx, server.address, s.Settings) })
	}
	work.Wait()
	w.asked = asked
}

// A server is asked after urgentAsking without a handshake if its certificate is unknown or about to be reported, and otherwise
// after usualAsking.
const urgentAsking, usualAsking = 5 * time.Second, time.Hour

func (s watchedSection) isDue(address string, asked, now time.Time) bool {
	seen, pause := s.sightingOf(address), usualAsking
	switch shortly := now.Add(time.Minute); {
	case len(seen.chain) == 0 && s.Settings.Optional:
		return false
	case len(seen.chain) == 0, mostUrgent(seen.chain, shortly).Urgency(shortly) != Lasts:
		pause = urgentAsking
	}
	return now.Sub(asked) >= pause && now.Sub(seen.at) >= pause
}

func (s watchedSection) sightingOf(address string) sighting {
	return s.certificates.servers.of(serverName{address, s.Settings.ServerName})
}

// Ends returns an element for each file with certificates, and for each server whose certificate is known. It does not block.
func (w *CertificateWatch) Ends(now time.Time) (ends []End) {
	add := func(setting, server string, list []Validity) {
		if len(list) > 0 {
			ends = append(ends, End{setting, server, mostUrgent(list, now)})
		}
	}
	for _, s := range *w.sections.Load() {
		files := s.certificates.current.Load()
		add(s.Path+".cert_file", "", validities(files.chain))
		add(s.Path+"."+s.Files.KeyOfCA(), "", validities(files.neededAuthorities(now)))
		for _, address := range s.Servers {
			add(s.Path, address, s.sightingOf(address).chain)
		}
	}
	return ends
}
