package simtest

// jointFailureMutants break the rules for servers that go out together.
func jointFailureMutants() []unitMutant {
	const fall = "topology/fall.go"
	return []unitMutant{
		{"servers that fail together wait for no permit", fall, "case «n < len(falls)-1»:", "true",
			"TestServersThatFailTogetherShareOneWaitForThePermits", "before the permits have expired"},
		{"too many servers are rerouted together", fall, "if «c.countOut() > c.maxOut()» {", "false",
			"TestNoneIsReroutedIfTooManyServersFailTogether", "markers on a minority"},
		{"a server is listed as out before its announcement is heard", "topology/coordination/announce.go",
			"func() bool { return «c.hasQuorum(p.Epoch)» }) {", "true", "TestServerIsOnlyListedAsOutOnceAMajorityHasHadItsAnnouncement", "a successor would reroute"},
	}
}
