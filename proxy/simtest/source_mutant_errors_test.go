package simtest

// cacheErrorMutants change the errors that the clients of a cache get.
func cacheErrorMutants() []unitMutant {
	return []unitMutant{
		{"an MSET is sent again after OOM", "../proxy/fanout/fanout.go", "&& «!backend.Unavailable(p.firstChunk())» }", "false",
			"../proxy/TestSplitWriteThatAFullServerHasRefusedIsNotSentAgain", "the client gets"},
		{"a cache blames a search with ERR", "../proxy/session/suspect.go", "if «cache» {", "false",
			"../proxy/TestSearchOfACacheThatIsNotSentAgainKeepsItsError", "ERR this read"},
	}
}
