package findings

import (
	"fmt"

	"ringmain/internal/api"
	"ringmain/internal/wording"
)

// diagnoseClients reports the clients for which a rotation, or the change to TLS, cannot be finished yet.
func diagnoseClients(outdated []api.OutdatedClients) (list []Finding) {
	for _, c := range outdated {
		what, advice := "use a previous password", "Give them the new password before you finish the rotation."
		if c.Kind == api.PlainClients {
			what, advice = "connect without TLS", "Switch them to TLS before you require it."
		}
		if len(c.Accounts) > 0 {
			what += ", as " + wording.Enumerate(c.Accounts)
		}
		text := fmt.Sprintf("Clients still %s: %d connected now, %d new in the last %.0f s", what, c.Connected, c.Arrived, c.Span.Seconds())
		if len(c.Addresses) > 0 {
			text += ", such as " + wording.Enumerate(c.Addresses)
		}
		f := Finding{Level: LevelNotice, Kind: Kind(c.Kind), Text: text + ".", todo: say(advice)}
		list = append(list, f)
	}
	return list
}
