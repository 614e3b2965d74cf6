package findings

import "ringmain/internal/state/advice"

// This file has the advice for a proxy whose commands fail until a member of its fleet acts, or until its own settings are corrected.

// checkStuckPlan reports a plan whose next step is overdue.
func (d *poolFindings) checkStuckPlan() {
	if d.View != nil && d.View.Stuck && d.View.PermitSeconds > 0 {
		d.add(LevelCritical, KindPlanStuck, "Commands on some keys of pool "+d.Name+" fail, because its fleet has not finished a change.",
			join(say("The coordinator finishes it."), d.findCoordinator()))
	}
}

// isFollower reports whether this proxy follows the pool's plan without a store, and so cannot see the members.
func (d *poolFindings) isFollower() bool { return d.View != nil && d.Fleet == nil }

// findCoordinator follows a sentence about what the coordinator has to do.
func (d *poolFindings) findCoordinator() action {
	switch {
	case !d.isFollower():
		return say("If this lasts, check that the fleet has its store and a coordinator, and read that proxy's log.").with(advice.ReadLog)
	case d.site.InChart():
		return say("This proxy only follows. If this lasts, check that the members run: " + d.site.ListPods("member") + ".")
	}
	return say("This proxy only follows. If this lasts, start a member of the fleet, or run `ringmain status` on one that runs.")
}

// inURLs says where a proxy without a file has the addresses and logins of some servers. It says nothing for other proxies.
func (r *Reading) inURLs(flag, variable string) action {
	if !r.FromFlags {
		return action{}
	}
	return say("This proxy has no file: correct `" + flag + "` or `" + variable + "`, whose URLs also have the login and TLS, and restart it.")
}
