// Package credentials reads certificates and passwords again when their files change, so that they
// can be renewed without a restart.
package credentials

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"ringmain/internal/config"
)

// checkInterval is the time between two checks of a file with a password or certificates.
const checkInterval = time.Second

// Certificates are the certificates for a listener, or for connections to the servers of a pool or
// a quorum. Any goroutine may use them.
type Certificates struct {
	*pemFiles
	place string                                // path in the configuration
	make  func(*config.Credentials) *tls.Config // ForClients or ForServers
	log   *slog.Logger

	made atomic.Pointer[madeConfig]
}

// madeConfig is the TLS configuration for one version of the files.
type madeConfig struct {
	from   *contents
	config *tls.Config
}

// ReadCertificates reads the files for the first time. place is the path of the files in the
// configuration. newConfig is ForClients or ForServers.
func ReadCertificates(place string, files config.CertificateFiles, log *slog.Logger,
	newConfig func(*config.Credentials) *tls.Config) (*Certificates, error) {
	c := &Certificates{pemFiles: filesAt(files), place: place, make: newConfig, log: log}
	c.checking.Lock()
	defer c.checking.Unlock()
	if err := c.read(place, log); err != nil {
		return nil, fmt.Errorf("%s: %w", place, err)
	}
	return c, nil
}

// Config returns the TLS configuration for the current contents of the files. If these contents are
// invalid, it returns the configuration for the last valid contents. It may block while it reads the
// files.
func (c *Certificates) Config() *tls.Config {
	if c.checking.TryLock() {
		if time.Since(c.checked) >= checkInterval {
			c.check(c.place, c.log)
		}
		c.checking.Unlock()
	}
	current := c.current.Load()
	if made := c.made.Load(); made != nil && made.from == current {
		return made.config
	}
	cfg := c.make(current.Credentials)
	if cfg.ClientCAs != nil {
		cfg.VerifyConnection = func(state tls.ConnectionState) error {
			current.noteClient(state.VerifiedChains)
			return nil
		}
	}
	c.made.Store(&madeConfig{current, cfg})
	return cfg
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
