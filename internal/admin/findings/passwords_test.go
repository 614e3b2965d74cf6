package findings

import "ringmain/internal/api"

func otherPasswords(missed bool) func(*Reading) {
	return inStore(func(f *api.FleetState) {
		f.PasswordDifferences = []api.PasswordDifference{
			{Member: f.Members[1].Name, Kind: api.KeepsPassword, Login: "account admin"},
			{Member: f.Members[2].Name, Kind: api.LacksPassword, Login: "account default", Missed: missed},
			{Member: f.Members[2].Name, Kind: api.RejectedByServers, Missed: missed},
		}
	})
}
