package api

// MachinesPath is where the chart's scaler serves Machines.
const MachinesPath = "/machines"

// Machines has the machine of each Pod with a member or a server of the chart, by the Pod's name. It lacks Pods that have no address yet,
// or are stopping.
type Machines map[string]string
