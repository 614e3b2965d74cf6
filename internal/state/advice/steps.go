package advice

import "ringmain/internal/state"

// Steps is the set of things that a piece of advice asks for in words that fit any site, such as "see its log". Package findings adds
// how to do them at the reader's site.
type Steps uint16

// The steps.
const (
	RunCommand      Steps = 1 << iota // a command of ringmain that was not built for the site
	RestartProxies                    // the members, in a fleet
	EditNodes                         // in the configuration
	ReadLog                           // of a proxy or a server
	SendCommand                       // to a server in a Pod of the chart
	UseServerCLI                      // to send a command on a generated machine
	ConfigureServer                   // a setting or the version

	// ShowsLogCommand and ShowsSendCommand mark advice that already has the command for ReadLog or SendCommand.
	ShowsLogCommand
	ShowsSendCommand

	// A proxy without a file gets a note for these. A setting with an underscore, a path or backticks needs no step.
	NamesFile      // the configuration file of a proxy
	NamesNodes     // the setting, as an ordinary word
	NamesDatabases // likewise
	// ShowsConfigCommand marks advice that already says how such a proxy gets a file.
	ShowsConfigCommand
)

// NoSteps is for a text that asks for none of the steps.
const NoSteps Steps = 0

// MendVolumeSteps are the steps of MendVolume.
const MendVolumeSteps = ShowsLogCommand | ShowsSendCommand

// clauseSteps has the steps that the Clause for a code always has.
var clauseSteps = map[state.Code]Steps{
	state.MixedPools:         EditNodes | RestartProxies,
	state.StrangeRecord:      EditNodes | RestartProxies,
	state.NodesRetired:       EditNodes | RestartProxies,
	state.NodeSilent:         EditNodes | RestartProxies,
	state.MixedNodes:         EditNodes | RestartProxies,
	state.OtherLayout:        EditNodes | RestartProxies | NamesNodes,
	state.ProxyDissents:      RestartProxies,
	state.KeysMisplaced:      RestartProxies,
	state.PlanLost:           RunCommand | RestartProxies,
	state.SameAsPrimary:      EditNodes,
	state.OtherPool:          EditNodes,
	state.ReusedByOtherPool:  EditNodes,
	state.Stranger:           EditNodes,
	state.QuorumServer:       EditNodes,
	state.OfOtherNode:        EditNodes | SendCommand,
	state.UnrelatedData:      SendCommand,
	state.AwaitsOwnSnapshot:  SendCommand,
	state.RefusesInspection:  RunCommand,
	state.ForbidsCommand:     RunCommand,
	state.AwaitsFullCopy:     RunCommand,
	state.CannotConnect:      ReadLog,
	state.AOFUnwritable:      ReadLog,
	state.SnapshotFails:      ReadLog,
	state.CannotSave:         ReadLog | SendCommand | UseServerCLI,
	state.NeedsRewrite:       ReadLog | SendCommand | UseServerCLI,
	state.RewriteFails:       ReadLog | SendCommand | UseServerCLI,
	state.FirstFileFails:     ReadLog | SendCommand | UseServerCLI,
	state.CopyFails:          ReadLog | ConfigureServer,
	state.GapAgain:           ReadLog | ConfigureServer,
	state.TooManyClients:     ConfigureServer,
	state.OldVersion:         ConfigureServer,
	state.DeletesBeforeLoad:  ConfigureServer,
	state.HidesStaleData:     ConfigureServer,
	state.NeedsOwnReplicas:   ConfigureServer,
	state.HasReplicaofInFile: SendCommand | ConfigureServer,
	state.NewWithSavedRole:   ConfigureServer,
	state.HeirWithSavedRole:  ConfigureServer,
	state.HasLaterTerm:       ShowsSendCommand,
	state.Diverged:           ShowsSendCommand,
	state.DivergedWithGap:    ShowsSendCommand,
}

// StepsOf returns the steps in the Clause for a condition, apart from any in its Detail or Text.
func StepsOf(about Subject, c state.Condition) Steps {
	steps := clauseSteps[c.Code]
	if RemedyOf(c) == Command && !about.Site.InChart() { // see Subject.command
		steps |= RunCommand
	}
	switch c.Code {
	case state.CannotSave, state.FirstFileFails, state.NeedsRewrite, state.RewriteFails:
		if about.pod() != "" {
			return MendVolumeSteps
		}
	case state.OtherPool, state.ReusedByOtherPool:
		if c.Claimed {
			steps |= SendCommand
		}
	case state.NodeWaits:
		steps |= StepsOf(Subject{Site: about.Site}, c.Underlying())
	case state.PossiblyStale:
		steps |= StepsOf(about, c.Underlying())
	case state.AwaitsServer, state.UnconfirmedSilent, state.UnconfirmedRestarted:
		steps |= StepsOf(about, TroubleOf(c))
	}
	return steps
}

// PoolSteps is StepsOf for PoolWaits.
func PoolSteps(about Subject, c state.Condition) Steps {
	if !c.HoldsStart() {
		return 0
	}
	return StepsOf(about, c)
}

// MoveSteps is StepsOf for MoveWaits and its like.
func MoveSteps(c state.Condition) Steps {
	if c.Code == state.AwaitsClients {
		return RunCommand
	}
	return StepsOf(Subject{}, c)
}

// RevivalSteps returns the steps in the Revival for a condition, and the section of the manual that it refers to, or "".
func RevivalSteps(about Subject, c state.Condition) (steps Steps, page string) {
	switch c.Code {
	case state.BusyWithScript:
		steps = SendCommand | UseServerCLI
	case state.TooManyClients:
		steps = ConfigureServer
	case state.AnswersAgain, state.KeepsRestarting:
		steps = ReadLog
	case state.NeedsPassword, state.WrongPassword:
		if about.pod() != "" {
			page = ChartPasswords
		}
	}
	return steps, page
}
