package rerouting

import (
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/topology"
)

// keepDataOf returns the topology.KeepData for the configuration of this proxy.
func keepDataOf(pool Pool) *topology.KeepData {
	return &topology.KeepData{
		FindClients: pool.FindClients,
		Setting: func(list []state.Listed) ([]string, []state.Listed) {
			cfg := pool.Config()
			return SpelledAs(list, cfg.Moves.KeepData), ListOf(cfg)
		},
	}
}

// SpelledAs returns some addresses as a list spells them. Those that it lacks stay as they are.
func SpelledAs(list []state.Listed, addresses []string) (spelled []string) {
	for _, address := range addresses {
		normal := config.NormalAddress(address)
		for _, s := range list {
			if i := slices.IndexFunc(s.Servers(), func(own string) bool { return config.NormalAddress(own) == normal }); i >= 0 {
				address = s.Servers()[i]
			}
		}
		spelled = append(spelled, address)
	}
	return spelled
}
