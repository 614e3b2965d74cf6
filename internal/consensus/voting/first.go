package voting

// This file tells a new quorum from one that has lost data. That is only for the Status.

// firstQuarantine is the value of QuarantineKey after an initialisation. Any other quarantine has "1".
const firstQuarantine = "first"

// past is what a proxy has seen of a server's identities.
type past struct {
	// identified is set if the server has had any identity, and generation is that of the first one.
	identified bool
	generation string
	// inFirstQuarantine is set if it still had this identity at the latest examination, and the quarantine of its initialisation.
	inFirstQuarantine bool
}

// note must be called after each complete examination.
func (p *past) note(f *facts) {
	p.inFirstQuarantine = false
	if f.identity == nil {
		return
	}
	id, _ := ParseIdentity(*f.identity)
	if !p.identified {
		p.identified, p.generation = true, id.Generation
	}
	p.inFirstQuarantine = f.firstQuarantine && id.Generation == p.generation
}
