package findings

import (
	"fmt"

	"ringmain/internal/api"
)

// unwritable fills the disks of a number of members.
func unwritable(members int) func(*Reading) {
	return func(r *Reading) {
		for i := range members {
			r.UnwritableDisks = append(r.UnwritableDisks, api.UnwritableDisk{
				Member: fmt.Sprintf("ringmain-%d.ringmain-members.prod.svc:7390", i), Folder: "/data/raft", Cause: "no space left on device"})
		}
	}
}
