package follow

import (
	"strconv"
	"strings"

	"ringmain/internal/remote"
	"ringmain/internal/serverinfo"
)

// A proxy shows its badge in the name of a connection: NAME:PLACEMENT:SINCE, and then :PLACEMENT:LEFT for each element of
// Badge.From. NAME is remote.NamePrefix and the incarnation of the proxy.

// String returns the text that follows the name of a connection. It is "" for the zero Badge.
func (b Badge) String() string {
	if b.Placement == "" {
		return ""
	}
	text := ":" + b.Placement + ":" + strconv.FormatInt(b.Since, 10)
	for _, s := range b.From {
		text += ":" + s.Placement + ":" + strconv.FormatInt(s.Left, 10)
	}
	return text
}

// Parse reads the text that Badge.String returns. If the text is invalid, the result is the zero Badge.
func Parse(text string) Badge {
	_, b, _ := parse(remote.NamePrefix + text)
	return b
}

// parse reads the name of a connection. ok is false if it has no valid badge.
func parse(name string) (proxy string, b Badge, ok bool) {
	rest, ours := strings.CutPrefix(name, remote.NamePrefix)
	fields := strings.Split(rest, ":")
	if !ours || len(fields) < 3 || len(fields)%2 != 1 || len(fields) > 3+2*maxSteps {
		return "", Badge{}, false
	}
	var steps []Step
	for i := 1; i < len(fields); i += 2 {
		at, err := strconv.ParseInt(fields[i+1], 10, 64)
		if err != nil || at <= 0 || fields[i] == "" {
			return "", Badge{}, false
		}
		steps = append(steps, Step{fields[i], at})
	}
	return fields[0], Badge{steps[0].Placement, steps[0].Left, steps[1:]}, true
}

// BadgesIn returns the latest badge of each proxy in the reply to CLIENT LIST, by the proxy's incarnation. It leaves out
// the proxy with the incarnation own.
func BadgesIn(clientList, own string) map[string]Badge {
	badges := map[string]Badge{}
	for client := range serverinfo.Clients(clientList) {
		if proxy, b, ok := parse(client.Name); ok && proxy != own && b.Since > badges[proxy].Since {
			badges[proxy] = b
		}
	}
	return badges
}

// ProxiesIn returns the incarnation in each name of a proxy's connection in the reply to CLIENT LIST, with or without a badge.
func ProxiesIn(clientList string) (proxies []string) {
	for client := range serverinfo.Clients(clientList) {
		if rest, ours := strings.CutPrefix(client.Name, remote.NamePrefix); ours {
			proxy := rest[:strings.IndexAny(rest+":", ":.")]
			if proxy == remote.FollowerName || proxy != "" && strings.Trim(proxy, "0123456789abcdef") == "" {
				proxies = append(proxies, proxy)
			}
		}
	}
	return proxies
}
