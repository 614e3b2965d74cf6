package findings

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/wording"
)

// Certificate is the most urgent certificate of a file or a server.
type Certificate struct {
	// Setting is a path in the configuration, and Server an address, or "" for a file. Together, they are unique.
	Setting, Server string
	// Name comes from the certificate, so it is no label.
	Name string
	End  time.Time
	// Urgency is 0 if there is time, 1 for a warning, and 2 if it is critical.
	Urgency int
}

func (c Certificate) place() string {
	if c.Server != "" {
		return "server " + c.Server
	}
	return c.Setting
}

// diagnoseCertificates reports the certificate to renew first, and names the places of the others.
func diagnoseCertificates(all []Certificate, now time.Time, steps proxySteps) []Finding {
	ending := slices.DeleteFunc(slices.Clone(all), func(c Certificate) bool { return c.Urgency == 0 })
	if len(ending) == 0 {
		return nil
	}
	slices.SortStableFunc(ending, func(a, b Certificate) int {
		return cmp.Or(b.Urgency-a.Urgency, a.End.Compare(b.End), cmp.Compare(a.Server, b.Server))
	})
	first := ending[0]
	f := Finding{Level: LevelWarning, Kind: KindCertificateEnds, todo: say(steps.renewCertificate())}
	if first.Urgency > 1 {
		f.Level = LevelCritical
	}
	text := "The certificate %q of %s ends on %s UTC: new connections will then fail."
	if now.After(first.End) {
		text = "The certificate %q of %s has ended on %s UTC: new connections fail."
	}
	f.Text = fmt.Sprintf(text, first.Name, first.place(), first.End.UTC().Format(time.DateTime))
	if first.Server != "" {
		f.todo.text = "Renew it, and let the server load it."
	}
	var others []string
	for _, c := range ending {
		if c.Server != "" {
			f.Addresses = append(f.Addresses, c.Server)
		}
		if c.place() != first.place() {
			others = append(others, c.place())
		}
	}
	if len(others) > 0 {
		f.todo.text += " This also concerns " + wording.Enumerate(others) + "."
	}
	return []Finding{f}
}
