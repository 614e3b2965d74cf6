package simtest

// plainTransactionMutants make a cache split other transactions than plain ones.
func plainTransactionMutants() []unitMutant {
	const (
		pools = "../proxy/scripts/mixed_transaction.go"
		other = "../proxy/TestAnyOtherCommandKeepsATransactionFromBeingSplit"
	)
	return []unitMutant{
		{"a cache splits a SET with a condition", "command/plain_transaction.go", "«len(args) == 3» ||", "len(args) <= 4", other, "CROSSSLOT"},
		{"a transaction stays split although it is no longer plain", "../proxy/multi/plain.go", "if «splits» {", "splits || true", other, "CROSSSLOT"},
		{"a cache splits despite its setting", pools, "; «isSet» {", "isSet && splits", "../proxy/TestPlainTransactionIsNotSplitIfTheSettingIsFalse", "CROSSSLOT"},
		{"a pool that is no cache splits by default", pools, "isPlain && «pool.Reroutes»", "true", "../proxy/TestOnlyACacheSplitsByDefault", "CROSSSLOT"},
	}
}
