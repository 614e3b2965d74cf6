package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	unixPrefix = "unix:"
	// maxUnixPath is the maximum length of the path of a Unix socket, in bytes.
	maxUnixPath = 107
)

// address is a parsed address. It has either the path of a Unix socket, or a host and a port. If the host is a name, ip
// is not set.
type address struct {
	path string
	host string
	ip   netip.Addr
	port int
}

// String returns the address in a normal form. If two addresses are written differently but mean the same socket, such as
// localhost:1 and 127.0.0.1:1, their normal forms are equal.
func (a address) String() string {
	switch {
	case a.path != "":
		return unixPrefix + a.path
	case a.host == "localhost":
		return "127.0.0.1 " + strconv.Itoa(a.port)
	}
	return a.host + " " + strconv.Itoa(a.port)
}

// NormalAddress returns an address in a normal form: the results for localhost:1 and 127.0.0.1:1, for example, are equal.
// It returns an invalid address unchanged.
func NormalAddress(text string) string {
	a, err := splitAddress(text)
	if err != nil {
		return text
	}
	return a.String()
}

// local reports whether only this machine can connect to the address.
func (a address) local() bool {
	return a.path != "" || a.host == "localhost" || a.ip.IsValid() && a.ip.IsLoopback()
}

// collides reports whether the addresses a and b exclude each other, because Ringmain cannot listen on both at the same
// time. For port 0, the result is always false, because port 0 selects a free port.
func (a address) collides(b address) bool {
	if a.path != "" || b.path != "" {
		return a.path == b.path
	}
	return a.port == b.port && a.port != 0 && (a.covers(b) || b.covers(a))
}

// SamePort reports whether two addresses have the same port or the same Unix socket, so that Ringmain cannot listen on
// both at the same time. Both addresses must be valid.
func SamePort(one, other string) bool {
	a, errA := splitAddress(one)
	b, errB := splitAddress(other)
	return errA == nil && errB == nil && a.collides(b)
}

// covers reports whether a client that connects to the address b reaches a listener on the address a. Both addresses
// must have the same port.
func (a address) covers(b address) bool {
	switch a.host {
	case "", "::": // IPv4 and IPv6
		return true
	case "0.0.0.0":
		return b.ip.Is4() || b.host == "localhost"
	}
	return a.String() == b.String()
}

// splitAddress parses host:port or unix:/path. The host may be empty, and the port may be 0.
func splitAddress(s string) (address, error) {
	if file, isUnix := strings.CutPrefix(s, unixPrefix); isUnix {
		return unixAddress(file)
	}
	if s == "" {
		return address{}, errors.New("is missing, must be host:port, such as 127.0.0.1:6379 or [::1]:6379, or unix:/path")
	}
	host, digits, err := net.SplitHostPort(s)
	if err != nil {
		return address{}, malformed(s)
	}
	port, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return address{}, malformed(s)
	}
	a := address{host: strings.ToLower(host), port: int(port)}
	if ip, err := netip.ParseAddr(host); err == nil {
		a.ip = ip.Unmap()
		a.host = a.ip.String()
	} else if host != "" && !isHostName(a.host) {
		return address{}, malformed(s)
	}
	return a, nil
}

// malformed returns the error for a text that is no address.
func malformed(s string) error {
	err := fmt.Errorf("must be host:port, such as 127.0.0.1:6379 or [::1]:6379, or unix:/path, is %q%s", clip(s), addressHint(s))
	if strings.Contains(s, "://") {
		return fmt.Errorf("%w; write only the host:port of the URL", err)
	}
	return err
}

// weighted matches a server in the notation of twemproxy: host:port:weight, with or without a name after it.
var weighted = regexp.MustCompile(`^[^:\s]+:\d+:\d+(\s+\S+)?$`)

// addressHint returns a suggestion about what is wrong with an address, or "". This suggestion contains no part of the
// address, because the address may come from an environment variable and be secret.
func addressHint(s string) string {
	host, port, err := net.SplitHostPort(s)
	digits := strings.Trim(port, "0123456789") == ""
	switch {
	case severalAddresses(s):
		return "; write one address in each element"
	case strings.HasPrefix(s, "/"):
		return "; write unix: before the path of a socket"
	case strings.HasSuffix(s, ",") || strings.HasSuffix(s, ";"):
		return "; remove the character at the end"
	case strings.ContainsAny(s, " \t"):
		if weighted.MatchString(s) {
			break
		}
		return "; it contains a space"
	case strings.Trim(s, "0123456789") == "":
		return "; the host is missing"
	case host == "*" && digits:
		return "; for all addresses of the machine, leave out the *"
	case err == nil && digits && port != "":
		if n, err := strconv.Atoi(port); err != nil || n > 65535 {
			return "; a port is at most 65535"
		}
		return ""
	}
	if weighted.MatchString(s) {
		return `; name and weight are keys of their own, as in {name: a, address: "127.0.0.1:6379", weight: 1}`
	}
	if ip, err := netip.ParseAddr(s); err == nil && ip.Is4() || isHostName(strings.ToLower(s)) {
		return "; the port is missing"
	}
	return ""
}

// severalAddresses reports whether s is a list of addresses.
func severalAddresses(s string) bool {
	parts := strings.FieldsFunc(s, func(r rune) bool { return strings.ContainsRune(",; \t\n", r) })
	return len(parts) > 1 && !slices.ContainsFunc(parts, func(part string) bool {
		_, err := splitAddress(part)
		return err != nil
	})
}

// unixAddress checks the path of a Unix socket, and returns it as an address.
func unixAddress(file string) (address, error) {
	control := func(r rune) bool { return r < ' ' || r == 0x7f }
	switch {
	case !path.IsAbs(file) || strings.HasSuffix(file, "/") || strings.ContainsFunc(file, control):
		return address{}, fmt.Errorf("must be unix: and the absolute path of a socket, such as unix:/run/redis.sock, is %q",
			clip(unixPrefix+file))
	case len(file) > maxUnixPath:
		return address{}, fmt.Errorf("the path of a socket must be at most %d bytes, is %d", maxUnixPath, len(file))
	}
	return address{path: path.Clean(file)}, nil
}

// isHostName reports whether s can be a host name. It returns false if s is probably a mistyped IP address: if its last
// label has only digits, or if it has dots but no letters.
func isHostName(s string) bool {
	if len(s) > 253 {
		return false
	}
	labels := strings.Split(strings.TrimSuffix(s, "."), ".")
	for _, l := range labels {
		if !isName(l) {
			return false
		}
	}
	_, err := strconv.ParseUint(labels[len(labels)-1], 10, 64)
	return err != nil && (len(labels) == 1 || strings.ContainsFunc(s, unicode.IsLetter))
}

// isName reports whether s consists of 1 to 64 letters, digits, hyphens and underscores.
func isName(s string) bool {
	return s != "" && len(s) <= 64 && isWord(strings.ReplaceAll(s, "-", "_"))
}

// notVisible reports whether r is not a visible ASCII character.
func notVisible(r rune) bool { return r <= ' ' || r > '~' }

// isVisible reports whether s is UTF-8 text without spaces and control characters. Letters of all alphabets are
// allowed. Invisible joiners are allowed, too, because Persian words and emoji contain them.
func isVisible(s string) bool {
	const nonJoiner, joiner = '\u200c', '\u200d'
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool {
		return r == ' ' || r == utf8.RuneError || !strconv.IsPrint(r) && r != nonJoiner && r != joiner
	})
}

// SameAddress reports whether two listener addresses stand for the same socket, such as localhost:6380 and 127.0.0.1:6380.
func SameAddress(a, b string) bool {
	if a == b {
		return true
	}
	one, errOne := net.ResolveTCPAddr("tcp", a)
	other, errOther := net.ResolveTCPAddr("tcp", b)
	return errOne == nil && errOther == nil && one.Port != 0 && one.Port == other.Port && one.IP.Equal(other.IP)
}
