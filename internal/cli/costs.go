package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"slices"
	"sync"

	"ringmain/internal/api"
)

// costPrinter prints each cost of a change once, as soon as the running Ringmain tells it. A nil one prints nothing. Any goroutine may
// use it.
type costPrinter struct {
	w       io.Writer
	mu      sync.Mutex
	printed []api.Cost
}

// printCosts makes the operator print the costs of its requests to w, unless the output is JSON.
func (o *operator) printCosts(w io.Writer, asJSON bool) {
	if !asJSON {
		o.costs = &costPrinter{w: w}
	}
}

// print prints the costs that are new.
func (p *costPrinter) print(costs ...api.Cost) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range costs {
		if !slices.Contains(p.printed, c) {
			p.printed = append(p.printed, c)
			fmt.Fprintf(p.w, "warning: %s\n", printable(c.String()))
		}
	}
}

// printHeader prints the cost in a value of api.CostHeader, if it has one.
func (p *costPrinter) printHeader(value string) {
	var c api.Cost
	text, err := url.QueryUnescape(value)
	if err == nil && json.Unmarshal([]byte(text), &c) == nil {
		p.print(c)
	}
}

// withoutCosts returns the warnings that do not repeat one of the costs.
func withoutCosts(warnings []string, costs []api.Cost) []string {
	return slices.DeleteFunc(slices.Clone(warnings), func(text string) bool {
		return slices.ContainsFunc(costs, func(c api.Cost) bool { return text == c.Text || text == c.String() })
	})
}
