package installer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"

	"ringmain/internal/cli/production"
	"ringmain/internal/config"
	"ringmain/internal/redisconn"
)

// A running server only reads new certificates on a command, so the installer must be able to log in after the old ones have ended.

// connectDespiteEnd is connect for a server of this machine whose certificate or authority has ended. The handshake still fails, before
// any password is sent, unless the server has the key of a certificate that the authority has signed for this machine.
func (s *fileSet) connectDespiteEnd(ctx context.Context, one *server, at string) (redisconn.Client, error) {
	pool, _ := s.poolOf(one)
	if pool == nil {
		return nil, errNoPool
	}
	files, err := pool.Secure.Files().Read()
	if err != nil {
		return nil, err
	}
	target, err := targetOf(pool, s.addressOf(one), at)
	if err != nil {
		return nil, err
	}
	usual := target.TLS
	target.OptionalTLS = false
	target.TLS = func() *tls.Config {
		cfg, name := usual(), ""
		if pool.Secure.ChecksName() {
			name = cfg.ServerName
		}
		cfg.InsecureSkipVerify = true // VerifyConnection takes its place
		cfg.VerifyConnection = func(state tls.ConnectionState) error {
			return production.VerifyDespiteEnd(state.PeerCertificates, files.CA, name)
		}
		return cfg
	}
	return logIn(ctx, target)
}

// mayHaveEnded reports whether the end of a certificate can be why a connection has failed. An ended authority can count as unknown.
func mayHaveEnded(err error) bool {
	return isOutOfDate(err) || errors.As(err, new(x509.UnknownAuthorityError))
}

func isOutOfDate(err error) bool {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	return ok && invalid.Reason == x509.Expired
}

// hasEnded reports whether the certificate of a Raft member, or its authority, has ended.
func hasEnded(member config.PoolTLS) bool {
	files, err := member.Files().Read()
	return err == nil && production.HasEnded(files.Cert, files.CA)
}
