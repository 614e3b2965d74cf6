package simtest

// wayBackMutants break the rules for ended certificates, lost folders and rebuilt pools, and those of the labels for SELinux.
func wayBackMutants() []unitMutant {
	const (
		ended   = "cli/installer/ended.go"
		selinux = "cli/installer/selinux.go"
		folder  = "cli/production/recover.go"

		onlyTheEnd = "TestOnlyTheEndOfAServersCertificateIsIgnored"
		firstStep  = "TestFirstStepReplacesOnlyTheCertificatesThatHaveEnded"
		labelled   = "TestPortsAndOwnFoldersAreLabelledOnce"
	)
	return []unitMutant{
		{"way back: an ended certificate locks the installer out", "cli/installer/update.go", "u.hasEnded = «mayHaveEnded(err)»;", "false", onlyTheEnd, "its own certificate"},
		{"way back: any name gets the password", ended, "if «pool.Secure.ChecksName()» {", "false", onlyTheEnd, "another machine's certificate"},
		{"way back: valid certificates are replaced at once", "cli/production/ended.go", "useNextCertificatesOn(«ended»)", "s.Hosts", firstStep, "the wrong certificates"},
		{"way back: a new authority holds up a renewal", "cli/production/rotate.go", "&& «s.hasEndedInRotation()» {", "false",
			"TestCertificatesThatEndWhileTheAuthorityChangesAreRenewed", "leaves ended certificates"},
		{"way back: Raft keeps an ended certificate", "cli/production/rotate.go", "; «HasEnded(present.text, present.text)» {", "false", firstStep, "the wrong certificates"},
		{"way back: a rotation is forgotten", "cli/production/recover_change.go", "if «len(changes) > 0» {", "false", "TestRecoveredFolderContinuesAChangeFromEachStep", "the change under way"},
		{"way back: a machine is forgotten", folder, "if «!slices.Contains(s.Hosts, host)» {", "false", "TestRecoveryRefusesWrongInput", "lacks the machine"},
		{"way back: spread is always blamed", "cli/restore_spread.go", "&& «slices.Equal(both, is)» {", "false", "TestSpreadIsOnlyBlamedIfTheSavedPoolHasSpreadMore", "the advice is"},
		{"labels: a shared folder gets one", selinux, "if «!ownFolder.MatchString(dir)» {", "false", labelled, "the calls are"},
		{"labels: running servers are refused", selinux, "return «c.updateOn(s.port) == nil» &&", "true", "TestMissingLabelsOnlyStopServersThatWouldNotStart", "run:true"},
	}
}
