package coordination

import "testing"

func TestApplicationsAreToldFromOtherConnections(t *testing.T) {
	for fields, want := range map[string]bool{
		"cmd=get idle=9000":                     true,
		"cmd=blpop flags=b":                     true,
		"cmd=ping sub=1 flags=P":                true,
		"cmd=client|setinfo idle=5":             true,
		"cmd=NULL idle=5":                       true,
		"cmd=info idle=900":                     true,
		"cmd=auth idle=0":                       false,
		"cmd=ping idle=1":                       false,
		"cmd=info idle=60":                      false,
		"cmd=slowlog|get":                       false,
		"cmd=replconf flags=S idle=900":         false,
		"cmd=set name=ringmain-0a@3":            false,
		"cmd=subscribe sub=1 name=sentinel-1-a": false,
	} {
		if got := len(DirectClientsIn("id=7 addr=h:1 "+fields, nil)) > 0; got != want {
			t.Errorf("%s is an application: %v", fields, got)
		}
	}
}

func TestApplicationStillCountsAfterAPing(t *testing.T) {
	earlier := DirectClientsIn("id=7 addr=h:1 cmd=get", nil)
	if found := DirectClientsIn("id=7 addr=h:1 cmd=ping\nid=8 addr=h:2 cmd=ping", earlier); len(found) != 1 || found[0].ID != "7" {
		t.Errorf("found %v", found)
	}
}

func TestSpareConnectionCountsOnAServerThatListsNoSubcommands(t *testing.T) {
	found := DirectClientsIn("id=1 addr=h:1 name=spare idle=5 flags=N cmd=client\nid=2 addr=h:2 name= idle=5 flags=N cmd=client\n", nil)
	if len(found) != 1 || found[0].Name != "spare" {
		t.Errorf("the applications are %v", found)
	}
}
