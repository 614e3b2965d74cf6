package findings

import (
	"fmt"
	"slices"

	"ringmain/internal/wording"
)

// StaleCredential names a server that only works with an earlier password or earlier certificates, which a restart forgets.
type StaleCredential struct {
	// Setting is the path of the section auth or tls, and Server an address.
	Setting, Server string
	Certificates    bool
}

// diagnoseStaleCredentials returns at most one finding for passwords, and one for certificates.
func diagnoseStaleCredentials(all []StaleCredential, steps proxySteps) (list []Finding) {
	add := func(certificates bool, kind Kind, what, cure string) {
		var settings, servers []string
		for _, r := range all {
			if r.Certificates == certificates {
				settings, servers = append(settings, r.Setting), append(servers, r.Server)
			}
		}
		if servers = slices.Compact(slices.Sorted(slices.Values(servers))); len(servers) > 0 {
			list = append(list, Finding{Level: LevelWarning, Kind: kind, Addresses: servers, todo: say(cure),
				Text: fmt.Sprintf("Ringmain only reaches %s with the earlier %s of %s, which a restart forgets.",
					wording.Enumerate(servers), what, wording.Enumerate(slices.Compact(settings)))})
		}
	}
	add(false, KindEarlierPassword, "password", steps.correctPassword())
	add(true, KindEarlierCertificates, "certificates", steps.correctCertificates())
	return list
}
