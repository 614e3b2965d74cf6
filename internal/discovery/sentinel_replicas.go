package discovery

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
)

// MaxReplicas is the maximum number of replicas that Ringmain uses for each primary that it finds with Sentinel.
const MaxReplicas = 16

// Replicas returns the addresses of a primary's replicas, sorted. The caller must not change the result. Any goroutine may call it.
func (w *Watcher) Replicas(master int) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.replicas[master]
}

// askReplicas returns the addresses of the working replicas of the primary with this name and address. During a failover, the
// sentinel also lists replicas that still follow the former primary, and miss all newer writes. The result does not have them. It
// is nil only if the sentinel does not tell. alive also counts those, but none that the sentinel cannot reach.
func (s *sentinel) askReplicas(ctx context.Context, log *slog.Logger, name, primary string) (addresses []string, alive int) {
	list, err := s.client.Replicas(ctx, name).Result()
	refused := isReply(err) && !isUnknown(err)
	if refused && !s.refusesReplicas {
		log.Warn("sentinel does not tell where the replicas are: allow SENTINEL REPLICAS for Ringmain's account", "sentinel", s.address, "cause", clip(err.Error()))
	}
	if s.refusesReplicas = refused; err != nil {
		return nil, 0
	}
	addresses = []string{}
	for _, r := range list {
		if !strings.Contains(r["flags"], "_down") && !strings.Contains(r["flags"], "disconnected") {
			alive++
		}
		follows := net.JoinHostPort(r["master-host"], r["master-port"]) == primary
		if follows && !strings.Contains(r["flags"], "_down") && isHost(r["ip"]) && isPort(r["port"]) {
			addresses = append(addresses, net.JoinHostPort(r["ip"], r["port"]))
		}
	}
	slices.Sort(addresses)
	addresses = slices.Compact(addresses)
	return addresses[:min(len(addresses), MaxReplicas)], alive
}

// heirs is Directory.Heirs for a primary and its address.
func (w *Watcher) heirs(master int, address string) (n int, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	agreeing := 0
	for k, a := range w.latest[master] {
		if a.Address != "" && a.Address == address && w.listed[k][master] != nil {
			agreeing++
			n = max(n, w.alive[k][master])
		}
	}
	return n, agreeing > len(w.sentinels)/2
}
