package proxy

import "ringmain/proxy/clients"

// SampleClients describes at most n clients: first those for which Ringmain stores requests or replies, then others.
// SampleClients is called on the loop. Its running time depends on n, and not on the number of clients.
func (c *Core) SampleClients(n int) []clients.Info {
	var list []clients.Info
	for holder := range c.memory.Holders {
		if len(list) >= n {
			break
		}
		if s := holder.(*host).session(); !s.gone {
			list = append(list, clients.Describe(s.host()))
		}
	}
	for i := 0; i < min(len(c.sessions), n) && len(list) < n; i++ {
		if s := c.sessions[i]; !s.gone && !s.memory.Watched() {
			list = append(list, clients.Describe(s.host()))
		}
	}
	return list
}
