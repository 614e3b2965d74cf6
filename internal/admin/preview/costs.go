package preview

import (
	"slices"
	"strings"

	"ringmain/internal/pools"
)

// AddCosts adds what a running Ringmain knows about the costs. Unless public is set, it leaves out the names of keys and clients.
func (p *Preview) AddCosts(costs *pools.Costs, public bool) {
	losses := p.Costs // Effects has them already
	p.Costs = costs.All()
	var texts []string
	for i := range p.Costs {
		if !public {
			p.Costs[i].Detail = ""
		}
		texts = append(texts, p.Costs[i].String())
	}
	p.Costs = append(p.Costs, losses...)
	p.Effects = append(texts, slices.DeleteFunc(p.Effects, func(text string) bool { return text == afterReload })...)
	p.Effects = append([]string{}, p.Effects...) // not null in JSON
	if refusal := costs.Refusal(); refusal != nil {
		p.Refused = append(p.Refused, strings.Split(refusal.Error(), "\n")...)
	}
}
