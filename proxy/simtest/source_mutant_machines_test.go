package simtest

// machineMutants break the rules by which the chart's members report Pods that share a machine.
func machineMutants() []unitMutant {
	const (
		check    = "admin/findings/chart_machines.go"
		reported = "TestMachineWithAMajorityIsReportedIfTheReleaseUsesOthers"
	)
	return []unitMutant{
		{"a shared machine is reported although it is the only one", check, "if «inUse < 2» ||", "false", reported, "one machine"},
		{"a shared machine needs all members", check, "if «len(pods) > most» {", "len(pods) == len(g.pods)", reported, "two members"},
		{"a shared machine counts Pods that stop", "kube/machines.go", "&& «!e.Conditions.Terminating» {", "true",
			"TestScalerTellsTheMachinesOfPodsThatStay", "the machines are"},
		{"a shared machine can have any name", "admin/machines.go", "|| «!advice.IsObjectName(machine)» {", "false",
			"TestLastValidAnswerOfTheScalerHoldsForAWhile", "is accepted"},
	}
}
