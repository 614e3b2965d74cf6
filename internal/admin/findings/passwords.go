package findings

import (
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/state/advice"
	"ringmain/internal/wording"
)

// checkPasswords reports the members that have missed a rotation, or else those that a step of it has yet to reach.
func (d *poolFindings) checkPasswords() {
	list := d.Fleet.PasswordDifferences
	if len(list) == 0 {
		return
	}
	f := Finding{Level: LevelNotice, Kind: KindPasswordsDiffer, Pool: d.Name}
	if d.Fleet.HasMissedRotation() {
		f.Level = LevelWarning
		list = slices.DeleteFunc(slices.Clone(list), func(p api.PasswordDifference) bool { return !p.Missed })
	}
	const maxShown = 3
	var sentences []string
	for _, p := range list {
		f.Addresses = append(f.Addresses, p.Member)
		sentences = append(sentences, aboutPassword(p))
	}
	f.Addresses = slices.Compact(f.Addresses)
	f.Text = "The passwords of " + wording.Enumerate(f.Addresses) + " differ from those of other members of pool " + d.Name + "."
	cure := say("Give all members the latest password files, and run `ringmain reload` on each. In a generated set-up, run `apply.sh`.")
	if d.site.InChart() {
		cure = join(say("A Pod gets a changed Secret within two minutes. If it has not, run "+d.site.Kubectl("delete pod POD")+
			", where POD is the first part of the member's name."), see(page(advice.ChartPasswords)))
	} else if d.reading.FromFlags {
		variable := "RINGMAIN_CLIENT_PASSWORD"
		if slices.ContainsFunc(list, func(p api.PasswordDifference) bool { return p.Kind == api.RejectedByServers }) {
			variable = "RINGMAIN_NODES"
		}
		cure = page("docs/sidecar.md#set-or-change-a-password").between("Correct the password in `"+variable+"` there, and restart that proxy: see ", ".")
	}
	if f.Level == LevelNotice {
		cure = join(say("This is normal until a step of a rotation has reached all members."), cure)
	}
	f.todo = join(say(strings.Join(sentences[:min(len(sentences), maxShown)], " ")), cure)
	d.list = append(d.list, f)
}

func aboutPassword(p api.PasswordDifference) string {
	switch p.Kind {
	case api.LacksPassword:
		return "For " + p.Login + ", " + p.Member + " refuses clients with the password that others have."
	case api.KeepsPassword:
		return "For " + p.Login + ", " + p.Member + " accepts a second password that others refuse."
	}
	return "Servers reject the password of " + p.Member + "."
}
