package production

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strings"
)

// maxHosts limits the machines of a set-up.
const maxHosts = 100

// hostName matches names that are safe in paths, YAML and shell commands. The last label has a letter, unlike a mistyped IP address.
var hostName = regexp.MustCompile(`^([a-z0-9][a-z0-9_-]{0,62}\.)*([0-9][0-9_-]*)?[a-z][a-z0-9_-]*$`)

// checkHosts returns an error unless each host is the name or the IP address of another machine.
func checkHosts(hosts []string) error {
	if len(hosts) > maxHosts {
		return fmt.Errorf("a set-up can have %d machines, not %d", maxHosts, len(hosts))
	}
	seen := map[string]string{} // by normal form
	for _, host := range hosts {
		normal, err := normalHost(host)
		if err != nil {
			return fmt.Errorf("host %.80q %w", host, err)
		}
		if first, twice := seen[normal]; twice {
			return fmt.Errorf("hosts %s and %s are the same machine: name each once, because a replica needs another one than its primary", first, host)
		}
		seen[normal] = host
	}
	return nil
}

// normalHost returns the same text for all spellings of a host. Its errors continue a sentence that begins with the host.
func normalHost(host string) (string, error) {
	errLocal := errors.New("does not lead other machines to this one: use the name or address by which they reach it")
	if ip, err := netip.ParseAddr(host); err == nil {
		if ip.Zone() != "" || !ip.IsGlobalUnicast() {
			return "", errLocal
		}
		return ip.Unmap().String(), nil
	}
	if _, _, err := net.SplitHostPort(host); err == nil || strings.HasPrefix(host, "[") {
		return "", errors.New("must be only a name or an IP address: leave out ports and brackets")
	}
	name := strings.ToLower(host)
	switch last := name[strings.LastIndexByte(name, '.')+1:]; {
	case len(name) != len(host) || len(name) > 253 || len(last) > 63 || !hostName.MatchString(name):
		return "", errors.New("is neither a host name nor an IP address: write one such as db1.example.com or 10.0.0.1, with spaces between the hosts")
	case last == "localhost":
		return "", errLocal
	}
	return name, nil
}
