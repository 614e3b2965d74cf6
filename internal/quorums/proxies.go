package quorums

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
)

// proxiesTimeout limits how long a silent server can delay ProxiesOn.
const proxiesTimeout = time.Second

// ProxiesOn returns the processes that are connected to the quorums of a configuration, as by peers.Identity.Owner. ok is false unless a
// majority of each quorum's servers tells. w is as in Settings.
func ProxiesOn(ctx context.Context, w World, cfg *config.Config) (owners map[string]bool, ok bool) {
	if w == nil {
		w = realWorld{}
	}
	ctx, cancel := w.WithTimeout(ctx, proxiesTimeout)
	defer cancel()
	owners, told := map[string]bool{}, map[string]int{}
	var mu sync.Mutex
	work := pace.Group{World: w}
	for _, name := range slices.Sorted(maps.Keys(cfg.Quorums)) {
		q := cfg.Quorums[name]
		for server := range q.Nodes {
			work.Go(func() {
				client, err := clientWith(w, cfg, name, server, q.Auth.Password.Reveal, q.Auth.NextPassword)
				if err != nil {
					return
				}
				end := func() { _ = client.Close() }
				defer end()
				defer w.AfterFunc(ctx, end)()
				list, err := client.Do(ctx, "CLIENT", "LIST").Text()
				mu.Lock()
				defer mu.Unlock()
				if err == nil {
					told[name]++
				}
				for _, conn := range peers.ConnsIn(list) {
					owners[conn.Owner] = true
				}
			})
		}
	}
	work.Wait()
	for name, q := range cfg.Quorums {
		if q.Embedded == 0 && told[name] <= len(q.Nodes)/2 {
			return nil, false
		}
	}
	return owners, true
}
