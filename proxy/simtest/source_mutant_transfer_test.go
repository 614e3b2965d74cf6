package simtest

// transferMutants break the rules for slow transfers.
func transferMutants() []unitMutant {
	const (
		transfer = "backend/transfer.go"
		progress = "TestUploadThatMakesProgressIsNotLate"
		stops    = "TestUploadThatStopsFailsAsSoonAsAnyWrite"
	)
	return []unitMutant{
		{"the server's report of an upload is ignored", transfer, "held[client.ID] = «client.Input»", "0", progress, "the upload is given up"},
		{"an upload needs its witness to connect", transfer, "if «w.lacksConnection()» {", "false", progress, "the upload is given up"},
		{"the kernel of a server that hangs prolongs an upload", transfer, "«w.conn.conn == nil» || w.conn.closed", "true", stops, "its kernel reads on after"},
		{"answers about an upload prolong a hang", transfer, "if «len(conns) > 0» &&", "false", stops, "the server hangs after"},
		{"an upload may trickle", transfer, "time.Duration(n)*«(time.Second/minRate)»", "time.Second", "TestUploadThatTricklesIsLate", "the upload fails after"},
		{"a slow reply makes the next request late", "backend/conn.go", "if «c.inReply || c.inspection.active» {", "false",
			"TestRequestsWaitBehindAReplyUnlessItTricklesOrStops", "GET k arrives: "},
		{"a transfer adds to a new request's timeout", transfer, "if «e.deadline <= latest» {", "true", "TestTransferGivesNoRequestMoreThanItsTimeout", "request 2: "},
	}
}
