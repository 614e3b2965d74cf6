package findings

import (
	"strings"

	"ringmain/internal/state/advice"
)

// askKeeper is the step for a quorum of the chart. Only its keeper knows whether empty servers are new.
func askKeeper(site advice.Site) string {
	return site.Kubectl("logs deployment/"+site.Name()+"-keeper") + " says what the quorum waits for."
}

// quorumPod returns the Pod of a server of the chart's quorum.
func quorumPod(s QuorumServer) string {
	if pod, _, found := strings.Cut(s.Node, "."); found && strings.Contains(pod, "-quorum-") {
		return pod
	}
	return "POD"
}

// renewQuorumPod returns the command that restarts a server of the chart's quorum with its data.
func renewQuorumPod(site advice.Site, s QuorumServer) string {
	return site.Kubectl("delete pod " + quorumPod(s))
}

// awaitChartPatterns is the step for a proxy of the chart with other patterns than its quorum or its fleet.
const awaitChartPatterns = "After an upgrade, each proxy gets the new patterns within two minutes, or with its new Pod."

// getChartPatterns is awaitChartPatterns for a proxy that may lack the whole quorum.
func getChartPatterns(r *Reading) string {
	if r.Site.IsSidecar() && len(r.Quorums) == 0 {
		return "This sidecar lacks the quorum: paste the snippet from the release's notes again."
	}
	return awaitChartPatterns
}
