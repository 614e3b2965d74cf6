package hostname

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
)

// Kubernetes' names that end in .svc are completed by the resolver's search list. It first tries two domains that fail, each for IPv4
// and IPv6, so a look-up takes six queries. This file confirms an unchanged name with one.

// serviceNames confirms the addresses of such names. Any goroutine may use it.
type serviceNames struct {
	// lookUp and canonical are like LookupNetIP and LookupCNAME of net.Resolver.
	lookUp    func(ctx context.Context, network, host string) ([]netip.Addr, error)
	canonical func(ctx context.Context, host string) (string, error)

	// domain is what the search list adds, such as ".cluster.local.", or "" if that is no help. It is nil until it is known.
	domain atomic.Pointer[string]
}

// confirm reports whether host is such a name, and still has the known addresses. false proves nothing.
func (s *serviceNames) confirm(ctx context.Context, host string, known []netip.Addr) bool {
	if !strings.HasSuffix(host, ".svc") || len(known) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, overtakeAfter) // the full look-up needs the rest of the time
	defer cancel()
	domain := s.domainOf(ctx, host)
	if domain == "" {
		return false
	}
	ips, err := s.lookUp(ctx, networkOf(known), host+domain)
	return err == nil && slices.Equal(Order(ips), Order(known))
}

// domainOf asks the resolver until it has answered once.
func (s *serviceNames) domainOf(ctx context.Context, host string) string {
	if known := s.domain.Load(); known != nil {
		return *known
	}
	full, err := s.canonical(ctx, host)
	if err != nil {
		return ""
	}
	domain, isCompleted := strings.CutPrefix(full, host)
	if !isCompleted || !strings.HasPrefix(domain, ".") { // an alias, which says nothing about the search list
		domain = ""
	}
	s.domain.Store(&domain)
	return domain
}

// networkOf returns the families of the addresses, for LookupNetIP. A Pod only gets another family with a new address.
func networkOf(ips []netip.Addr) string {
	switch {
	case !slices.ContainsFunc(ips, netip.Addr.Is6):
		return "ip4"
	case !slices.ContainsFunc(ips, netip.Addr.Is4):
		return "ip6"
	}
	return "ip"
}
