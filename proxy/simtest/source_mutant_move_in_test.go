package simtest

// moveInMutants misjudge an old server, or the files that an operator brings along.
func moveInMutants() []unitMutant {
	const limits = "TestLimitsFollowFromWhatAServerRefuses"
	return []unitMutant{
		{"a stream ends at a full sequence", "move/streams.go", "case «milliseconds < math.MaxUint64»:", "false",
			"TestRangeOfAStreamContinuesWithTheNextID", `want "6-0"`},
		{"clients wait for RESP3", "backend/server_errors.go", "«servererr.LacksProtocol(r.text)»", "false",
			"TestNobodyWaitsForAServerThatLacksRESP3", `clients get "CLUSTERDOWN`},
		{"an empty setting counts as hidden", "state/traits/limits.go", "; «!told» {", `!told || settings[name] == ""`, limits, "the limits are"},
		{"keys move without reports", "state/traits/limits.go", "case «len(refused) > 0»:", "false", limits, "the limits are []"},
		{"database 16 counts as usual", "state/traits/limits.go", "; «last >= usualDatabases» {", "last > usualDatabases", limits, "the limits are []"},
		{"a value makes an application pass for Ringmain", "pools/preflight/direct_clients_monitor.go", "«strings.HasPrefix»(arguments,", "strings.Contains",
			"TestOnlyCommandsWithoutClientsValuesMayBeOwnVisits", "want false"},
		{"any zero ends a compressed file", "backup/gzip.go", "readPadding(r.in); «err != nil»", "false",
			"TestPaddingHidesNoDamage", "a member has been wiped"},
		{"joined certificates need a newline", "config/pem.go", `(text, «"$1\n$2$3"»)`, `"$0"`,
			"TestJoinedPEMFilesAreReadWholeHoweverEachWasSaved", "a block is lost"},
		{"a block without its beginning is skipped", "config/pem.go", "start < 0:\n\t\t\tparts = «append(parts, pemPart{line: number})»", "parts",
			"TestUnusablePEMBlockGetsAWarningWithItsLine", "only its end"},
	}
}
