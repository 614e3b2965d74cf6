package cli

import (
	"context"
	"sync"
	"time"

	"github.com/gdamore/tcell/v2"
)

// showTop shows the load on the whole terminal until the user quits or ctx ends.
func showTop(ctx context.Context, o *operator, before *topFigures, interval time.Duration) error {
	screen, err := tcell.NewScreen()
	if err == nil {
		err = screen.Init()
	}
	if err != nil {
		return err
	}
	defer screen.Fini()
	runTop(ctx, screen, o, before, interval)
	return nil
}

// runTop draws the load after each interval, and each time the size of the screen changes.
func runTop(ctx context.Context, screen tcell.Screen, o *operator, before *topFigures, interval time.Duration) {
	events, quit := make(chan tcell.Event), make(chan struct{})
	var reading sync.WaitGroup
	reading.Go(func() { screen.ChannelEvents(events, quit) })
	defer func() {
		close(quit)
		reading.Wait()
	}()
	tick := time.NewTicker(interval)
	defer tick.Stop()
	l := before.since(before)
	drawTop(screen, l, nil)
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-events:
			if endsTop(e) {
				return
			}
			if _, resized := e.(*tcell.EventResize); resized {
				screen.Sync()
			}
		case <-tick.C:
			now, err := o.load(ctx)
			if err == nil {
				l, before = now.since(before), now
			}
			drawTop(screen, l, err)
		}
	}
}

// endsTop reports whether an event ends `ringmain top`. These events are the keys q, Escape and Ctrl-C, and the loss of
// the terminal.
func endsTop(e tcell.Event) bool {
	switch e := e.(type) {
	case nil, *tcell.EventError:
		return true
	case *tcell.EventKey:
		return e.Key() == tcell.KeyEscape || e.Key() == tcell.KeyCtrlC || e.Rune() == 'q'
	}
	return false
}

// drawTop draws the last known load. If err is not nil, the latest reading of the figures has failed, and drawTop also
// shows this error.
func drawTop(screen tcell.Screen, l *topLoad, err error) {
	plain := tcell.StyleDefault
	wrong := plain.Foreground(tcell.ColorRed).Bold(true)
	screen.Clear()
	width, height := screen.Size()
	y := 0
	line := func(text string, style tcell.Style) {
		screen.PutStrStyled(0, y, clipped(text, max(width, 1)), style)
		y++
	}
	line(l.process()+", "+l.memory()+" (q: quit)", plain.Bold(true))
	line(l.traffic(), plain.Bold(true))
	if err != nil {
		for _, text := range wrapped("These figures are old: "+printable(err.Error()), width) {
			line(text, wrong)
		}
	}
	table := newTopTable(l.servers, width)
	line(table.heading(), plain.Reverse(true))
	shown, others := table.fit(l.servers, height-y)
	for _, s := range shown {
		style := wrong
		if s.isWell() {
			style = plain
		}
		for _, text := range table.lines(s) {
			line(text, style)
		}
	}
	if others != "" {
		line(others, plain.Dim(true))
	}
	lines := keyLines(l.keys, height-y)
	if l.keysNeedToken && y < height {
		lines = []string{"The hot keys need the token: " + l.keysCommand()}
	}
	for i, text := range lines {
		if i == 0 {
			line(text, plain.Reverse(true))
		} else {
			line(text, plain)
		}
	}
	screen.Show()
}
