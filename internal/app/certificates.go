package app

import (
	"slices"
	"sync"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/config"
)

// tlsSections returns the sections with certificates that are in force, with the servers that are in use. Any goroutine may call it.
func (a *App) tlsSections() []config.TLSSection {
	pools := sync.OnceValue(a.pools.Operator().Pools)
	return a.cfg().TLSSections(func(pool string) (addresses []string) {
		for _, p := range pools() {
			if p.Name != pool {
				continue
			}
			for _, s := range p.Servers {
				addresses = append(addresses, s.Addresses()...)
			}
		}
		return slices.DeleteFunc(addresses, func(address string) bool {
			_, isMasterName := config.MasterAt(address)
			return address == "" || isMasterName
		})
	})
}

// certificateEnds is admin.Options.Certificates.
func (a *App) certificateEnds() (list []findings.Certificate) {
	now := time.Now()
	for _, end := range a.certificates.Ends(now) {
		list = append(list, findings.Certificate{Setting: end.Setting, Server: end.Server, Name: end.Name, End: end.NotAfter, Urgency: int(end.Urgency(now))})
	}
	return list
}
