package simtest

// lockBatchMutants break the rules by which the calls on locks of one iteration share a request.
func lockBatchMutants() []unitMutant {
	const (
		batch  = "consensus/voting/batch.go"
		inLock = "consensus/lock/"
		order  = "TestBatchesKeepTheOrderOnEachKey"
	)
	return []unitMutant{
		{"each lock has its own request", "consensus/voting/call.go", "&& «q.AtEnd != nil»:", "false",
			inLock + "TestLocksOfOneIterationShareARequest", "has got 0 batches"},
		{"a queued call is not checked again", batch, "if s.admit(«c.Call», c.done) {", "Call{Script: c.Script}",
			inLock + "TestQueuedCallHeedsAChangeOfItsIteration", `begin with "+:"`},
		{"a queued call joins the next era", batch, "«cmp.Or(c.Era, s.q.era)»", "cmp.Or(c.Era, 0)", "TestQueuedCallStaysInItsEra", "the answer is"},
		{"a changed key fails its batch", batch, "&& «s.disputes(keys)» {", "false", inLock + "TestChangedKeyDoesNotFailItsBatch", `begin with "---"`},
		{"a batch overtakes a call on its key", batch, "«usedIn[key] <= at»", `key != ""`, order, "the same key:"},
		{"a batch has no limit", batch, "«sizes[at]+len(c.Keys) <= maxBatchKeys»", "true", order, "too many keys:"},
		{"surplus values of a batch are ignored", batch, "&& «len(rest) == 0» {", "true", "TestFailedBatchFailsEachCall", "becomes"},
	}
}
