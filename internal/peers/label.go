package peers

import "strings"

// Label says how a pool with listed servers places keys on one of them, unless it is managed. It ends the names of the connections
// for clients' commands.
type Label struct {
	// Group is the same for pools that are meant to have the same keys, and Digest if they also place the same ones on this server.
	// Each has LabelDigits hexadecimal digits.
	Group, Digest string
	// Servers stands for the processes of all the pool's servers, because one name can stand for different servers in two files. It is
	// UnknownServers while the proxy misses one, or if it probes too seldom to keep this up to date. It is empty in the names from before
	// the proxy has met another.
	Servers string
	// Routes stands for the names of the pools that the proxy's routes lead to, and in its second half for the keys that each of them gets.
	// It is empty if there is only one such pool, if the proxy probes too seldom, and whenever Servers is empty.
	Routes string
	// Patterns stands for the keys that the proxy keeps on quorums, and is empty without any.
	Patterns string
}

// RoutesDiffer reports whether two proxies divide keys differently among the same pools. With other pools, they may do so on purpose.
func (l Label) RoutesDiffer(other Label) bool {
	return l.Routes != "" && l.Routes != other.Routes && strings.HasPrefix(other.Routes, l.Routes[:LabelDigits])
}

// UnknownServers is a value of Label.Servers that contradicts no other.
const UnknownServers = "00000000"

// LabelDigits is enough to detect accidental differences.
const LabelDigits = 8

// String returns the text that follows the incarnation in a name. It is "" for the zero Label.
func (l Label) String() string {
	if l == (Label{}) {
		return ""
	}
	return strings.TrimRight("."+l.Group+"-"+l.Digest+"-"+l.Servers+"-"+l.Routes+"-"+l.Patterns, "-")
}

// parseLabel reads what follows the dot. A version has the zero Label.
func parseLabel(text string) Label {
	group, digest, _ := strings.Cut(text, "-")
	digest, servers, _ := strings.Cut(digest, "-")
	servers, routes, _ := strings.Cut(servers, "-")
	routes, patterns, _ := strings.Cut(routes, "-")
	if len(group) != LabelDigits || len(digest) != LabelDigits ||
		servers != "" && len(servers) != LabelDigits || routes != "" && len(routes) != 2*LabelDigits || patterns != "" && len(patterns) != LabelDigits {
		return Label{}
	}
	return Label{group, digest, servers, routes, patterns}
}
