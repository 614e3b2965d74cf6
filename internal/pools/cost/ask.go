package cost

import (
	"context"
	"slices"
	"strings"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state/traits"
)

const (
	// askTimeout limits the questions to one server.
	askTimeout = 2 * time.Second
	// maxClients is how many clients of a server are kept.
	maxClients = 20
)

// Questions says what Ask needs to know about this proxy.
type Questions struct {
	// OwnKeys are the keys of Ringmain that may be in database 0.
	OwnKeys []string
	// IsOutsider reports whether another proxy does not take part in the change. badge is the zero Badge if it shows none. If
	// IsOutsider is nil, Ask does not look at clients.
	IsOutsider func(incarnation string, badge follow.Badge) bool
	// KnownScripts has the digests of the scripts that need no warning. If it is nil, Ask does not look at scripts.
	KnownScripts []string
	// Settings makes Ask read the traits.
	Settings bool
}

// Ask completes the servers that are not down. What a server refuses or does not answer in time stays unknown.
func Ask(ctx context.Context, a *direct.Access, servers []Server, q Questions) {
	direct.Each(a.World, servers, func(i int) {
		s := &servers[i]
		if s.Address == "" || s.Down {
			return
		}
		ctx, cancel := a.World.WithTimeout(ctx, askTimeout)
		defer cancel()
		_ = a.Do(ctx, s.Address, func(client redisconn.Client) error {
			text, err := client.Info(ctx).Result()
			if err != nil {
				return err
			}
			info := serverinfo.Info(text)
			s.readInfo(info, a)
			if s.Keys > 0 && a.Config.Refuge() == 0 {
				s.Keys = max(0, s.Keys-existing(ctx, client, q.OwnKeys))
			}
			if q.Settings {
				s.Traits, _ = traits.Read(direct.AskerOf(ctx, client), info)
			}
			if q.IsOutsider != nil {
				s.readClients(client.ClientList(ctx).Val(), q.IsOutsider)
			}
			if q.KnownScripts != nil {
				s.Scripts = otherScripts(ctx, client, info, q.KnownScripts)
			}
			return nil
		})
	})
}

func (s *Server) readInfo(info serverinfo.Info, a *direct.Access) {
	s.RunID = info.RunID()
	if id := info.Text("master_replid"); id != "" {
		s.Histories = []string{id, info.Text("master_replid2")}
	}
	s.Keys = info.AllKeys()
	switch cfg := a.Config; {
	case s.Keys == serverinfo.Unknown:
		s.Keys = Unknown
	case cfg.Database != 0:
		s.Keys = info.Keys(cfg.Database)
	default:
		for _, refuge := range cfg.Refuges().List() {
			s.Keys -= info.Keys(refuge)
		}
	}
}

// existing counts keys one by one, as a Redis Cluster demands.
func existing(ctx context.Context, client redisconn.Client, keys []string) (n int64) {
	for _, key := range keys {
		n += client.Exists(ctx, key).Val()
	}
	return n
}

// readClients sets Clients and Proxies from the reply to CLIENT LIST.
func (s *Server) readClients(list string, isOutsider func(string, follow.Badge) bool) {
	if !peers.Has(list, peers.Identity.IsOurs) { // the server refuses names, so Ringmain's connections look like any other
		return
	}
	for c := range serverinfo.Clients(list) {
		isClient := peers.Parse(c.Name).Kind == peers.Foreign && !strings.ContainsAny(c.Flags, "SM")
		if isClient && len(s.Clients) < maxClients {
			s.Clients = append(s.Clients, strings.TrimSpace(c.Name[:min(len(c.Name), 64)]+" "+c.Address))
		}
	}
	badges := follow.BadgesIn(list, "")
	for _, proxy := range follow.ProxiesIn(list) {
		name := peers.Name(proxy)
		isNew := len(s.Proxies) < maxClients && !slices.Contains(s.Proxies, name)
		if isNew && proxy != peers.FollowerName && isOutsider(proxy, badges[proxy]) {
			s.Proxies = append(s.Proxies, name)
		}
	}
}

// otherScripts returns how many scripts a server has besides the known ones. If it refuses SCRIPT EXISTS, all count.
func otherScripts(ctx context.Context, client redisconn.Client, info serverinfo.Info, known []string) int64 {
	n := info.Number("number_of_cached_scripts")
	if n == 0 {
		return 0
	}
	for _, exists := range client.ScriptExists(ctx, known...).Val() {
		if exists {
			n--
		}
	}
	return n
}
