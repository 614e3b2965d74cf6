package quorums

import (
	"context"
	"sync"

	"ringmain/internal/config"
	"ringmain/internal/consensus/counter"
)

// PeekText returns the latest text with a name that a server of a quorum shows before ctx ends, or "". It needs no running proxy and no
// majority, so the text may be outdated, or not agreed on yet.
func PeekText(ctx context.Context, cfg *config.Config, quorum, name string) (text string) {
	var latest int64
	var mu sync.Mutex
	var work sync.WaitGroup
	for server := range cfg.Quorums[quorum].Nodes {
		work.Go(func() {
			client, err := Client(cfg, quorum, server)
			if err != nil {
				return
			}
			defer func() { _ = client.Close() }()
			found, revision := counter.TextIn(client.Get(ctx, counter.TextKey(name)).Val())
			mu.Lock()
			defer mu.Unlock()
			if revision > latest {
				text, latest = found, revision
			}
		})
	}
	work.Wait()
	return text
}
