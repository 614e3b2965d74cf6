// Package credentials reads certificates and passwords again when their files change, so that they
// can be renewed without a restart.
package credentials

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/config"
)

// checkInterval is the time between two checks of a password file. Certificate files are only checked
// when Certificates.Config is called, for example for a new TLS connection, and at most once in this
// time.
const checkInterval = time.Second

// Certificates are the certificates for a listener, or for connections to the servers of a pool or
// a quorum. Any goroutine may use them.
type Certificates struct {
	place string // path in the configuration
	files config.CertificateFiles
	make  func(*config.Credentials) *tls.Config // ForClients or ForServers
	log   *slog.Logger

	current atomic.Pointer[tls.Config]

	// checking is locked while a goroutine checks the files. Other goroutines do not wait for it, but
	// use the current TLS configuration.
	checking sync.Mutex
	checked  time.Time
	have     config.PEM // the contents of the files that the current TLS configuration comes from
	logged   string     // the last logged error, "" if the files are valid
}

// ReadCertificates reads the files for the first time. place is the path of the files in the
// configuration. newConfig is ForClients or ForServers.
func ReadCertificates(place string, files config.CertificateFiles, log *slog.Logger,
	newConfig func(*config.Credentials) *tls.Config) (*Certificates, error) {
	c := &Certificates{place: place, files: files, make: newConfig, log: log, checked: time.Now()}
	if _, err := c.read(); err != nil {
		return nil, fmt.Errorf("%s: %w", place, err)
	}
	return c, nil
}

// Config returns the TLS configuration for the current contents of the files. If these contents are
// invalid, it returns the configuration for the last valid contents. It may block while it reads the
// files.
func (c *Certificates) Config() *tls.Config {
	if c.checking.TryLock() {
		defer c.checking.Unlock()
		if now := time.Now(); now.Sub(c.checked) >= checkInterval {
			c.checked = now
			c.check()
		}
	}
	return c.current.Load()
}

// check reads the files again, and logs changes and errors.
func (c *Certificates) check() {
	changed, err := c.read()
	switch {
	case err == nil:
		c.logged = ""
		if changed {
			c.log.Info("certificates have changed: new connections use them", "of", c.place)
		}
	case err.Error() != c.logged:
		c.logged = err.Error()
		c.log.Error("certificates have changed, but cannot be used: the earlier ones stay in use", "of", c.place, "cause", err)
	}
}

// read reads the files. If their contents have changed and are valid, new connections use them.
func (c *Certificates) read() (changed bool, err error) {
	p, err := c.files.Read()
	if err != nil || p == c.have && c.current.Load() != nil {
		return false, err
	}
	credentials, err := c.files.Credentials(p)
	if err != nil {
		return false, err
	}
	c.have = p
	c.current.Store(c.make(credentials))
	return true, nil
}

// ForClients returns the TLS configuration of a listener.
func ForClients(c *config.Credentials) *tls.Config {
	cfg := baseTLS(c)
	if c.CAs != nil {
		cfg.ClientCAs, cfg.ClientAuth = c.CAs, tls.RequireAndVerifyClientCert
	}
	return cfg
}

// ForServers returns the TLS configuration for the servers of a pool or a quorum, without the name of
// a server. The method For adds this name.
func ForServers(c *config.Credentials) *tls.Config {
	cfg := baseTLS(c)
	cfg.RootCAs = c.CAs
	return cfg
}

// baseTLS returns the part of the TLS configuration that is the same for clients and servers.
func baseTLS(c *config.Credentials) *tls.Config {
	return &tls.Config{
		Certificates: c.Certificates, MinVersion: tls.VersionTLS12,
		// Ringmain does not need small records at the beginning of a connection: these only make web
		// pages faster.
		DynamicRecordSizingDisabled: true,
	}
}
