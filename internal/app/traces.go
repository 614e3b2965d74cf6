package app

import (
	"context"
	"slices"
	"strings"

	"ringmain/internal/config"
	"ringmain/internal/tracing"
	"ringmain/proxy/observe"
)

// tracer sends traces of commands if tracing is configured.
type tracer struct {
	counts   observe.TraceCounts
	exporter *tracing.Exporter  // nil if tracing is not configured
	stop     context.CancelFunc // ends the exporter
}

func (a *App) newExporter(cfg *config.Config) (*tracing.Exporter, error) {
	return tracing.New(&cfg.Tracing, tracing.Process{Version: Version, Instance: a.incarnation}, &a.tracer.counts, a.log)
}

// nextExporter returns the exporter for a new configuration. If the settings of tracing have not changed, nextExporter
// returns the current exporter.
func (a *App) nextExporter(next *config.Config, changes []config.Change) (*tracing.Exporter, error) {
	if !slices.ContainsFunc(changes, func(c config.Change) bool { return strings.HasPrefix(c.Path, "tracing.") }) {
		return a.tracer.exporter, nil
	}
	return a.newExporter(next)
}

// runExporter tells the current exporter to stop, but does not wait until it has sent its last traces. Then runExporter
// runs the new exporter until the App stops. Both exporters can be nil.
func (a *App) runExporter(next *tracing.Exporter) {
	if a.tracer.stop != nil {
		a.tracer.stop()
	}
	a.tracer.exporter, a.tracer.stop = next, nil
	if next == nil {
		return
	}
	ctx, stop := context.WithCancel(a.taskCtx)
	a.tracer.stop = stop
	a.background(func(context.Context) error {
		defer stop()
		next.Run(ctx)
		return nil
	})
}
