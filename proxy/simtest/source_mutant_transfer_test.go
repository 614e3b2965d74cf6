package simtest

// transferMutants break the rules for slow transfers.
func transferMutants() []unitMutant {
	const (
		transfer = "backend/transfer.go"
		progress = "TestUploadThatMakesProgressIsNotLate"
		stops    = "TestUploadThatStopsFailsAsSoonAsAnyWrite"
		replset  = "replication/replset/transfer.go"
		needed   = "TestReceivingReplicaOnlyStaysIfMinCopiesNeedsIt"
		receipt  = "backend/receipt.go"
		bounded  = "TestWaitForAReceivingReplicaIsBounded"
	)
	return []unitMutant{
		{"the server's report of an upload is ignored", transfer, "held[client.ID] = «client.Input»", "0", progress, "the upload is given up"},
		{"an upload needs its witness to connect", transfer, "if «w.lacksConnection()» {", "false", progress, "the upload is given up"},
		{"the kernel of a server that hangs prolongs an upload", transfer, "«w.conn.conn == nil» || w.conn.closed", "true", stops, "its kernel reads on after"},
		{"answers about an upload prolong a hang", transfer, "if «len(conns) > 0» &&", "false", stops, "the server hangs after"},
		{"answers about a finished upload prolong a hang", "backend/witness.go", "«!w.forUploads» ||", "true",
			"TestHangAfterAnUploadFailsAsSoonAsAnyWrite", "the write fails after"},
		{"a witness starts over without a question", "backend/witness.go", "c.conn != nil && «len(c.steps) == 0» { // otherwise", "false",
			"TestWriteAfterAnUploadWaitsForTheKillOfAServerThatAnswers", "the write fails after"},
		{"bytes that the server holds count again and again", transfer, "read-c.delivered, «read»", "c.answered",
			"TestServerThatIsSlowToAnswerWhatItHasReadGainsNoTime", "still in time"},
		{"answered requests are no progress", transfer, "c.countUpload(«answered[i]+n», isListed)", "n", "TestPipelineBehindARelayIsNotLate", "is given up"},
		{"an upload may trickle", transfer, "time.Duration(n)*«(time.Second/minRate)»", "time.Second", "TestUploadThatTricklesIsLate", "the upload fails after"},
		{"a slow reply makes the next request late", "backend/conn.go", "if «c.inReply || c.inspection.active» {", "false",
			"TestRequestsWaitBehindAReplyUnlessItTricklesOrStops", "GET k arrives: "},
		{"a transfer adds to a new request's timeout", transfer, "if «e.deadline <= latest» {", "true", "TestTransferGivesNoRequestMoreThanItsTimeout", "request 2: "},
		{"a needed replica is dropped while it receives", replset, "|| «!n.cannotSpare(e.entry)» {", "true", needed, "it is needed"},
		{"clients wait for a replica that is not needed", replset, "«copies < n.record.MinCopies»", "copies > 0", needed, "one copy is enough"},
		{"a replica that is behind makes another needless", replset, "«w.since.IsZero()» ||", "true", needed, "both are receiving"},
		{"a replica saves up time", replset, "«e.behindFor», maxExcuse)", "maxExcuse", "TestNeededReplicaIsDroppedWhenItsTransferStops", "the drop comes"},
		{"a transfer counts as missing echoes", "replication/replset/faults.go", "«e.excused > joinLag»:", "false", needed, "it is needed"},
		{"a held reply gets no time for a transfer", receipt, "if «l.g.MinCopies > 1» &&", "false",
			"TestReplyWaitsForANeededReplicaThatIsReceiving", "is given up"},
		{"a transfer holds a reply without bound", receipt, "p.heldFor(now)), «maxExcuse»)", "time.Hour", bounded, "it never ends"},
		{"other writes excuse a missing echo", receipt, "«r.read > info.Number(\"slave_repl_offset\")»", "true", bounded, "it has caught up"},
	}
}
