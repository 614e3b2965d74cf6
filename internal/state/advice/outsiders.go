package advice

import (
	"fmt"
	"strings"

	"ringmain/internal/state"
)

// OutsiderAdvice says what to do about outsiders.
const OutsiderAdvice = "A proxy from URLs follows by itself, or its status says why not. Give it topology.store: follow, or stop it"

// DescribeOutsiders returns a clause that names the first of some outsiders.
func DescribeOutsiders(list []state.Outsider) string {
	const shown = 5
	if len(list) == 1 {
		return fmt.Sprintf("proxy %v does not follow the plan", list[0])
	}
	var names []string
	for _, o := range list[:min(shown, len(list))] {
		names = append(names, o.String())
	}
	if more := len(list) - shown; more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return fmt.Sprintf("%d proxies do not follow the plan (%s)", len(list), strings.Join(names, ", "))
}
