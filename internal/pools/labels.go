package pools

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/peers"
	"ringmain/internal/topology/layout"
	"ringmain/proxy"
	"ringmain/router"
)

// labelKeys is the number of made-up keys in a label. If 0.2 % of all keys have other servers, it is nearly certain that one of these has.
// Releases compare their labels, so neither the keys nor the hashes may change without another group.
const labelKeys = 4096

// labelsOf returns a label for each server slot. Only the primaries of a pool with UsesListedServers have one that is not zero.
//
// A digest describes the result of the settings, not their spelling: which made-up keys the server owns. These have no hash tag and cannot
// try each prefix well, so hash_tag and spread are added, unless the server owns all keys or none.
func labelsOf(l *layout.Layout, cfg *config.Pool) []peers.Label {
	labels := make([]peers.Label, len(l.Slots))
	if !cfg.UsesListedServers() {
		return labels
	}
	prefixes := router.MinimalPrefixes(cfg.Spread)
	beginnings := slices.Concat([]string{""}, prefixes)
	owner, owned := sideIn(l, cfg).Owner, make([][]byte, l.Primaries)
	var key []byte
	for i := range labelKeys {
		key = append(key[:0], beginnings[i%len(beginnings)]...)
		key = strconv.AppendUint(key, uint64(i)*0x9e3779b97f4a7c15, 36) // similar keys would have similar hashes
		slot := owner(key)
		owned[slot] = append(owned[slot], byte(i>>8), byte(i))
	}
	group := groupOf(l.Pool, cfg.Database)
	for slot, keys := range owned {
		if l.Slots[slot].Name == "" {
			continue
		}
		if n := len(keys) / 2; n > 0 && n < labelKeys {
			keys = fmt.Appendf(keys, "%q %q", cfg.HashTag, prefixes)
		}
		labels[slot] = peers.Label{Group: group, Digest: shortHash(keys)}
	}
	return labels
}

// groupOf returns peers.Label.Group.
func groupOf(pool string, database int) string {
	return shortHash(fmt.Appendf(nil, "%q %d", pool, database))
}

func shortHash(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:peers.LabelDigits/2])
}

// labelled is a layout with the result of labelsOf.
type labelled struct {
	layout *layout.Layout
	labels []peers.Label
}

// label returns the label of a server slot in a layout of the pool. Any goroutine may call it.
func (p *pool) label(l *layout.Layout, slot int) peers.Label {
	latest := p.labelled.Load()
	if latest == nil || latest.layout != l {
		latest = &labelled{l, labelsOf(l, p.Config())}
		p.labelled.Store(latest)
	}
	label := latest.labels[slot]
	if label != (peers.Label{}) {
		label.Patterns = p.all.patterns.File().Digest()
	}
	return label
}

// promptInterval is the longest health.interval with which a proxy renews its labels before others confirm a dissenter. That takes one
// probe to notice a server's restart, and one for each label.
const promptInterval = recheckPause / 2

// fullLabel is label with the parts that a proxy shows once it has met another. Any goroutine may call it.
func (p *pool) fullLabel(l *layout.Layout, slot int) peers.Label {
	label := p.label(l, slot)
	switch {
	case label == peers.Label{}:
	case time.Duration(p.Config().Health.Interval) > promptInterval:
		label.Servers = peers.UnknownServers
	default:
		label.Servers, label.Routes = p.serversLabel(l), p.routesLabel()
	}
	return label
}

// routed is a configuration with the result of routesLabelOf.
type routed struct {
	config *config.Config
	label  string
}

// routesLabel returns the value of peers.Label.Routes for the configuration in force. Any goroutine may call it.
func (p *pool) routesLabel() string {
	cfg, latest := p.all.cfg(), p.routed.Load()
	if latest == nil || latest.config != cfg {
		latest = &routed{cfg, routesLabelOf(cfg)}
		p.routed.Store(latest)
	}
	return latest.label
}

// routesLabelOf ignores the order of the routes, and those without an effect.
func routesLabelOf(cfg *config.Config) string {
	var pools, routes []string
	for _, r := range cfg.Routes {
		if r.Prefix == "" || cfg.PoolFor(r.Prefix[:len(r.Prefix)-1]) != r.Pool {
			pools, routes = append(pools, r.Pool), append(routes, fmt.Sprintf("%q %q", r.Prefix, r.Pool))
		}
	}
	slices.Sort(pools)
	slices.Sort(routes)
	if pools = slices.Compact(pools); len(pools) < 2 {
		return ""
	}
	return shortHash(fmt.Appendf(nil, "%q", pools)) + shortHash(fmt.Append(nil, routes))
}

// serversLabel returns the value of peers.Label.Servers for a layout of the pool. Any goroutine may call it.
func (p *pool) serversLabel(l *layout.Layout) string {
	var processes []string
	for slot := range l.Primaries {
		if l.Slots[slot].Name == "" {
			continue
		}
		process := p.Options[slot].Facts.Process()
		if process == "" || p.checks.status(slot).label() != "up" {
			return peers.UnknownServers
		}
		processes = append(processes, process)
	}
	slices.Sort(processes)
	return shortHash(fmt.Append(nil, processes))
}

// relabel makes the connections of the event loops show the labels of the present layout soon.
func (p *pool) relabel(ctx context.Context) {
	l := p.Layout()
	names := make([]string, l.Primaries)
	for slot := range names {
		names[slot] = p.connName + p.label(l, slot).String()
	}
	p.all.loops.post(ctx, func(c *proxy.Core) {
		if ctx.Err() != nil || p.Layout() != l { // the numbers may stand for other servers by now
			return
		}
		for slot, name := range names {
			c.Servers.Server(int32(l.First + slot)).Relabel(name)
		}
	})
}

// showLabel makes sure that a server has a connection with a label, even if no client has needed one.
func (p *pool) showLabel(ctx context.Context, l *layout.Layout, slot int, label peers.Label) {
	name, database, first := p.connName+label.String(), p.Config().Database, p.all.loops.list[0].Core
	p.all.loops.post(ctx, func(c *proxy.Core) {
		if ctx.Err() != nil || p.Layout() != l {
			return
		}
		server := c.Servers.Server(int32(l.First + slot))
		if server.Relabel(name); c == first {
			server.Conn(2, database)
		}
	})
}
