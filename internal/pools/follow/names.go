package follow

import (
	"ringmain/internal/peers"
	"ringmain/internal/serverinfo"
)

// String returns the text that follows the name of a connection. It is "" for the zero Badge.
func (b Badge) String() string {
	if b.Placement == "" {
		return ""
	}
	shown := peers.Badge{{Placement: b.Placement, At: b.Since}}
	for _, s := range b.From {
		shown = append(shown, peers.Step{Placement: s.Placement, At: s.Left})
	}
	return shown.String()
}

// Parse reads the text that Badge.String returns. If the text is invalid, the result is the zero Badge.
func Parse(text string) Badge { return badgeOf(peers.Parse(peers.Name("") + text)) }

// badgeOf returns the zero Badge for a connection without a valid one.
func badgeOf(id peers.Identity) Badge {
	if len(id.Badge) == 0 {
		return Badge{}
	}
	b := Badge{id.Badge[0].Placement, id.Badge[0].At, []Step{}}
	for _, s := range id.Badge[1:] {
		b.From = append(b.From, Step{s.Placement, s.At})
	}
	return b
}

// BadgesIn returns the latest badge of each proxy in the reply to CLIENT LIST, by the proxy's incarnation. It leaves out
// the proxy with the incarnation own.
func BadgesIn(clientList, own string) map[string]Badge {
	badges := map[string]Badge{}
	for client := range serverinfo.Clients(clientList) {
		id := peers.Parse(client.Name)
		if b := badgeOf(id); id.Owner != own && b.Since > badges[id.Owner].Since {
			badges[id.Owner] = b
		}
	}
	return badges
}

// ProxiesIn returns the incarnation in each name of a proxy's connection in the reply to CLIENT LIST, with or without a badge.
func ProxiesIn(clientList string) (proxies []string) {
	for client := range serverinfo.Clients(clientList) {
		if id := peers.Parse(client.Name); id.IsUnplanned() || id.Owner == peers.FollowerName && !id.Copies {
			proxies = append(proxies, id.Owner)
		}
	}
	return proxies
}
