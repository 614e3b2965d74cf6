package move

import "ringmain/internal/serverinfo"

// Description is what a server says about itself.
type Description struct {
	// Info is its reply to INFO.
	Info serverinfo.Info
	// Values has the values of a key, by the numbers of the databases in which it is a string.
	Values map[int]string
}

// Describe asks the server with this index about itself and about a key, unless it is a Ringmain. It takes the place of Start.
func (c *Copier) Describe(server int, key string) (Description, error) {
	p := c.parties[server]
	d := Description{Info: p.about, Values: map[int]string{}}
	if d.IsRingmain() {
		return d, nil
	}
	d.Info = serverinfo.Info(p.do("INFO").text())
	databases, _ := Databases(d.Info)
	for _, database := range databases {
		p.mustUse(database)
		if p.do("TYPE", key).text() == "string" {
			d.Values[database] = p.do("GET", key).text()
		}
	}
	return d, c.failure()
}

// IsRingmain reports whether the server is a proxy.
func (d Description) IsRingmain() bool { return d.Info.Text("ringmain_version") != "" }
