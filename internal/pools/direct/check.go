package direct

import (
	"context"
	"fmt"
	"strings"

	"ringmain/health"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
)

// CheckServer connects to a server of a pool. If Ringmain cannot use the server, problem says why, for example "refuses
// connections". Otherwise, problem is "". Set replica if the configuration lists the server as a replica. isReplica
// says whether the server really is one. For a Redis Cluster, it is always false, because the configuration can list
// primaries and replicas alike. The check takes at most twice the pool's health.timeout.
func (a *Access) CheckServer(ctx context.Context, address string, replica bool) (problem string, isReplica bool) {
	p := a.Config
	t := a.Target(address)
	t.Replica, t.ReadOnly, t.Writable = replica, !p.IsManaged() && !p.BySentinel(), p.Reroutes()
	if p.HasReplicated(address) { // the file does not say which is the primary
		t.Replica = false
		t.AnyRole = true
	}
	prober := health.NewProber(Real{}, t)
	defer func() { _ = prober.Close() }() // an error does not matter, because no request is pending
	outcome := prober.Probe(ctx)
	found := prober.Found()
	switch {
	case !p.ByCluster() && (found.Cluster || outcome.Reason == "" && a.isClusterNode(ctx, address)):
		return backend.ClusterAdvice, false
	case p.ByCluster() && !found.Cluster && outcome.Reason == "" && !a.isClusterNode(ctx, address):
		return "is not a node of a Redis Cluster", false
	case outcome.Reason == "" && p.Database != 0:
		if err := selectDatabase(ctx, t, p.Database); err != nil {
			return fmt.Sprintf("does not let Ringmain select database %d: %v", p.Database, err), false
		}
	}
	return outcome.Reason + tlsHint(a.At(address).Secure, ConditionOf(outcome.Reason)), found.Replica && !p.ByCluster()
}

// isClusterNode is for servers whose INFO is refused, or does not have their mode.
func (a *Access) isClusterNode(ctx context.Context, address string) (is bool) {
	_ = a.Do(ctx, address, func(client redisconn.Client) error { // CheckServer has found that the server answers
		info, err := client.Info(ctx, "cluster").Result()
		is = serverinfo.Info(info).Text("cluster_enabled") == "1" || isRefusal(err) && client.ClusterInfo(ctx).Err() == nil
		return nil
	})
	return is
}

// selectDatabase returns an error if a connection to a server cannot use a database.
func selectDatabase(ctx context.Context, t health.Target, database int) error {
	client := redisconn.New(t)
	defer func() { _ = client.Close() }() // an error does not matter, because no request is pending
	return client.Do(ctx, "SELECT", database).Err()
}

// ConditionOf returns the condition for the reason of a health check.
func ConditionOf(reason string) state.Condition {
	if code, cause := health.CodeOf(reason); code != "" {
		return state.Condition{Code: state.Code(code), Detail: cause}
	}
	return state.Untyped(reason)
}

// tlsHint returns a hint to append to a server's problem if that suggests that only one side uses TLS, and otherwise "".
func tlsHint(secure config.PoolTLS, problem state.Condition) string {
	switch {
	case secure.Required() && problem.Code == state.NoAnswer:
		return "; perhaps it does not use TLS on this port"
	case secure.On && strings.Contains(problem.Detail, "x509:"): // from package crypto/x509
		return "; to trust this certificate, put it into tls.ca_file, and set tls.verify: ca (without a file, ringmain config prints one)"
	case !secure.On && problem.Code == state.Unreachable:
		return "; perhaps it expects TLS on this port"
	}
	return ""
}
