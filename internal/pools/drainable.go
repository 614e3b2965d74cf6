package pools

import (
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/topology/coordination"
)

// This file foresees the refusals of topology.Controller.Drain, so that the dashboard offers no button that cannot work. Only the
// coordinator has a Controller, so it goes by the pool's state. No decision depends on it.

// undrainObstacle returns api.PoolState.NoUndrain. It also stands in the way of a drain.
func undrainObstacle(p *api.PoolState) string {
	switch {
	case !p.Managed:
		return "the pool is not managed"
	case p.View != nil && p.Fleet == nil:
		return "this proxy only follows, so run `ringmain drain` or `ringmain undrain` on a member of the fleet"
	case p.Fleet != nil && !p.Fleet.StoreAnswers:
		return "the fleet's store does not answer"
	case len(p.Outsiders) > 0:
		return "no key moves while a proxy does not follow the plan"
	case p.Move.Active():
		return "a move is in progress"
	case slices.ContainsFunc(p.Servers, func(s api.ServerState) bool { return s.Strays > 0 }):
		return "no key moves while there are strays"
	}
	return ""
}

// drainObstacle returns api.PoolState.NoDrain.
func drainObstacle(p *api.PoolState, cfg *config.Pool) string {
	if obstacle := undrainObstacle(p); obstacle != "" {
		return obstacle
	}
	all, up, failed := len(p.Servers), 0, 0
	for _, s := range p.Servers {
		if s.State == "up" {
			up++
		} else if s.Word() != "drained" {
			failed++
		}
	}
	inFleet := p.View != nil
	mayBeOut := cfg.MaxDownOf(all)
	if inFleet {
		mayBeOut = cfg.MaxDownInFleet(all)
	}
	switch durable := !cfg.Reroutes(); {
	case p.Trouble != "":
		return "the pool has a problem that must be solved first"
	case durable && failed > 0:
		return "no key moves while a server is down"
	case up < 2:
		return "no other server could take its keys"
	case inFleet && up <= coordination.Quorum(all, durable):
		return "the fleet needs a majority of the servers"
	case !durable && all-up >= mayBeOut:
		return "`health.max_down_percent` lets no further server be out"
	}
	return ""
}
