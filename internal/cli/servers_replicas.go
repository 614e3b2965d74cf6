package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"ringmain/internal/api"
)

// This file has the parts of `ringmain servers` and `ringmain top` for nodes with replicas.

// noReplicas stands for an empty list of replicas on the command line.
const noReplicas = "none"

// printServerRows prints the heading and the rows of a list for a tabwriter. With replicas, there is a row for each, and more columns.
func printServerRows(t io.Writer, list []api.ListedServer) {
	hasReplicas := slices.ContainsFunc(list, func(s api.ListedServer) bool { return s.Replication != nil })
	hasZones := slices.ContainsFunc(list, func(s api.ListedServer) bool {
		r := s.Replication
		return r != nil && (r.Zone != "" || slices.ContainsFunc(r.Replicas, func(replica api.Replica) bool { return replica.Zone != "" }))
	})
	row := func(cells ...string) {
		switch {
		case !hasReplicas:
			cells = cells[:5]
		case !hasZones:
			cells = cells[:7]
		}
		for i := range cells {
			cells[i] = printable(cells[i])
		}
		fmt.Fprintln(t, strings.Join(cells, "\t"))
	}
	row("NAME", "ADDRESS", "WEIGHT", "STATE", "KEYS", "ROLE", "LAG", "ZONE")
	for _, s := range list {
		r := cmp.Or(s.Replication, &api.Replication{})
		row(s.Name, s.Address, fmt.Sprint(s.Weight), s.State, percent(s.Share), "primary", "-", cmp.Or(r.Zone, "-"))
		for _, replica := range r.Replicas {
			row(s.Name, replica.Address, "-", replica.State, "-", "replica", orDash(replica.LagBytes, lagText), cmp.Or(replica.Zone, "-"))
		}
	}
}

// lagText formats a number of bytes, which is usually small.
func lagText(n float64) string {
	if n < 1024 {
		return whole(n) + "B"
	}
	return shortBytes(n) + "B"
}

// printShortage prints what is wrong with the copies of a node.
func printShortage(w io.Writer, s api.ListedServer) {
	r := s.Replication
	if r == nil {
		return
	}
	var lines []string
	if r.Heir != "" {
		lines = append(lines, fmt.Sprintf("Node %s fails over to %s", s.Name, r.Heir))
	} else if shortage := r.Shortage(); shortage != "" && s.State == "up" {
		lines = append(lines, fmt.Sprintf("Node %s %s", s.Name, shortage))
	}
	if r.Reason != "" {
		lines = append(lines, fmt.Sprintf("Primary %s of node %s %s", s.Address, s.Name, r.Reason))
	}
	for _, replica := range r.Replicas {
		line := fmt.Sprintf("Replica %s of node %s %s", replica.Address, s.Name, cmp.Or(replica.Reason, "is "+replica.State))
		if history := replica.History(); history != "" {
			lines = append(lines, line+". "+history)
		} else if replica.Reason != "" {
			lines = append(lines, line)
		}
	}
	if len(lines) > 0 {
		fmt.Fprintln(w)
	}
	for _, line := range lines {
		fmt.Fprintln(w, printable(line))
	}
}

// setReplicas is changeServers for the action replicas, which moves no key.
func (o *operator) setReplicas(ctx context.Context, path string, apply, asJSON bool, w io.Writer) error {
	if !apply {
		path += "&preview=true"
	}
	var result api.Moves
	if err := o.ask(ctx, http.MethodPost, path, &result); err != nil {
		return err
	}
	switch {
	case asJSON:
		return json.NewEncoder(w).Encode(result)
	case apply:
		fmt.Fprintln(w, "The list has changed. Servers join or leave in the background: ringmain servers shows their states.")
	default:
		fmt.Fprintln(w, "The node can get these replicas, and no key would move. Nothing has changed: add --yes to change the list.")
	}
	return nil
}

// replicaLines describes the replicas of a node for the screen of top. r can be nil.
func replicaLines(r *api.Replication) (lines []string) {
	if r == nil {
		return nil
	}
	for _, replica := range r.Replicas {
		line := "replica " + replica.Address + ": " + strings.ReplaceAll(replica.State, "_", " ")
		if replica.LagBytes != nil {
			line += ", lag " + orDash(replica.LagBytes, lagText)
		}
		if replica.Reason != "" {
			line += ", " + replica.Reason
		}
		lines = append(lines, line)
	}
	return lines
}

// replicaColumns returns the columns that top adds for other programs: the copies of a node, and the largest lag. r can be nil.
func replicaColumns(r *api.Replication) string {
	if r == nil {
		return ""
	}
	var largest *int64
	for _, replica := range r.Replicas {
		if replica.LagBytes != nil && (largest == nil || *replica.LagBytes > *largest) {
			largest = replica.LagBytes
		}
	}
	return fmt.Sprintf(" %2d %9s", r.Copies, orDash(largest, whole))
}
