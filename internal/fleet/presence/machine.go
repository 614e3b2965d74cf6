package presence

import (
	"encoding/hex"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	// maxMachineAddresses bounds the addresses in an entry, and machineInterval is how often they are looked up.
	maxMachineAddresses = 16
	machineInterval     = time.Minute
	// maxTable is how many bytes of a table in /proc are read.
	maxTable = 1 << 20
)

// machine has this machine's addresses for the entry.
type machine struct {
	addresses []netip.Addr // replaced, never changed
	due       time.Duration
}

// refresh calls Settings.Addresses if that is due.
func (m *machine) refresh(find func() []netip.Addr, now time.Duration) {
	if now >= m.due {
		found := find()
		m.addresses, m.due = found[:min(len(found), maxMachineAddresses)], now+machineInterval
	}
}

// MachineAddresses returns this machine's addresses other than loopback and link-local ones, or nil if the system does not tell them.
func MachineAddresses() (list []netip.Addr) {
	all, err := net.InterfaceAddrs()
	if err != nil { // it needs a netlink socket, which the systemd unit forbids
		list = addressesInProc()
	}
	for _, a := range all {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			list = append(list, p.Addr())
		}
	}
	return slices.DeleteFunc(list, func(ip netip.Addr) bool { return !ip.IsGlobalUnicast() })
}

// addressesInProc returns the machine's addresses on Linux, and nil elsewhere.
func addressesInProc() []netip.Addr {
	read := func(name string) string {
		f, err := os.Open("/proc/self/net/" + name)
		if err != nil {
			return ""
		}
		defer f.Close()
		text, _ := io.ReadAll(io.LimitReader(f, maxTable)) // a part is better than nothing
		return string(text)
	}
	return append(parseFIBTrie(read("fib_trie")), parseInet6(read("if_inet6"))...)
}

// parseFIBTrie returns the local addresses in Linux's IPv4 routes, where a line "|-- 10.0.0.1" precedes those with its routes.
func parseFIBTrie(text string) (list []netip.Addr) {
	var leaf netip.Addr
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if address, ok := strings.CutPrefix(line, "|-- "); ok {
			leaf, _ = netip.ParseAddr(address)
		} else if line == "/32 host LOCAL" && leaf.IsValid() && !slices.Contains(list, leaf) {
			list = append(list, leaf)
		}
	}
	return list
}

// parseInet6 returns the addresses in Linux's table of IPv6 interfaces, whose lines begin with one in hexadecimal digits.
func parseInet6(text string) (list []netip.Addr) {
	for line := range strings.Lines(text) {
		digits, _, _ := strings.Cut(line, " ")
		if b, err := hex.DecodeString(digits); err == nil && len(b) == net.IPv6len {
			list = append(list, netip.AddrFrom16([net.IPv6len]byte(b)))
		}
	}
	return list
}
