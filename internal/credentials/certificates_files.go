package credentials

import (
	"crypto/x509"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"ringmain/internal/config"
)

// pemFiles has the last valid contents of a certificate, its key and the CAs. All Certificates with the same paths share one, so they
// change together, and a CertificateWatch sees exactly what they use. Any goroutine may use it.
type pemFiles struct {
	paths   config.CertificateFiles
	current atomic.Pointer[contents] // nil until the files have been valid
	servers presented
	adopted sync.Map // from peer to adoption, for the servers that a CertificateWatch knows

	// checking is locked while a goroutine reads the files. Connections do not wait for it, but use current.
	checking sync.Mutex
	checked  time.Time
	logged   string // the last logged error, "" if the files are valid
}

// contents is one version of the files. Only needed changes.
type contents struct {
	*config.Credentials
	text        config.PEM
	chain       []*x509.Certificate // Ringmain's own certificate and its issuers
	authorities []*x509.Certificate
	needed      []atomic.Int64 // by authority: when a client last depended on it, in Unix seconds
}

// inUse has the pemFiles of the process. Certificates have no owner who closes them, so the pointers are weak.
var inUse = struct {
	sync.Mutex
	byPaths map[config.CertificateFiles]weak.Pointer[pemFiles]
}{byPaths: map[config.CertificateFiles]weak.Pointer[pemFiles]{}}

// filesAt returns the shared state for these paths. It reads nothing.
func filesAt(paths config.CertificateFiles) *pemFiles {
	inUse.Lock()
	defer inUse.Unlock()
	f := inUse.byPaths[paths].Value()
	if f == nil {
		maps.DeleteFunc(inUse.byPaths, func(_ config.CertificateFiles, p weak.Pointer[pemFiles]) bool { return p.Value() == nil })
		f = &pemFiles{paths: paths}
		inUse.byPaths[paths] = weak.Make(f)
	}
	return f
}

// check reads the files again, and logs an error once. checking must be locked.
func (f *pemFiles) check(place string, log *slog.Logger) {
	if err := f.read(place, log); err != nil && err.Error() != f.logged {
		f.logged = err.Error()
		log.Error("certificates have changed, but cannot be used: the earlier ones stay in use", "of", place, "cause", err)
	}
}

// read reads the files. If their contents have changed and are valid, new connections use them. checking must be locked.
func (f *pemFiles) read(place string, log *slog.Logger) error {
	f.checked = time.Now()
	text, err := f.paths.Read()
	if err != nil {
		return err
	}
	if before := f.current.Load(); before == nil || before.text != text {
		credentials, err := f.paths.Credentials(text)
		if err != nil {
			return err
		}
		authorities := parseCertificates(text.CA)
		f.current.Store(&contents{credentials, text, chainOf(parseCertificates(text.Cert)), authorities, make([]atomic.Int64, len(authorities))})
		if before != nil {
			log.Info("certificates have changed: new connections use them", "of", place)
			for _, unused := range f.paths.Unused(text) { // for the first version, these are warnings of the configuration
				log.Warn("a part of the new certificates has no effect", "of", place, "cause", unused)
			}
		}
	}
	f.logged = ""
	return nil
}
