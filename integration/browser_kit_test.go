//go:build browser

package integration

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// browser is a headless Chromium that shows one page of a Ringmain process.
type browser struct {
	t   testing.TB
	ctx context.Context

	mu     sync.Mutex
	errors []string // in the console
}

// openDashboard opens the dashboard of a Ringmain in a browser that runs until the end of the test.
func openDashboard(t testing.TB, r *ringmain) *browser {
	t.Helper()
	options := []chromedp.ExecAllocatorOption{chromedp.ExecPath("chromium"), chromedp.Flag("no-sandbox", os.Geteuid() == 0)}
	for _, name := range []string{"headless", "disable-gpu", "disable-quic", "no-first-run", "disable-background-networking", "disable-component-update", "disable-sync"} {
		options = append(options, chromedp.Flag(name, true))
	}
	allocator, stop := chromedp.NewExecAllocator(context.Background(), options...) // uses a new folder for the browser's data
	t.Cleanup(stop)
	ctx, closePage := chromedp.NewContext(allocator)
	t.Cleanup(closePage)
	succeed(t, chromedp.Do(ctx)) // starts the browser, which lives as long as this context
	b := &browser{t: t, ctx: ctx}
	b.resize(1280, 900)
	b.watchConsole()
	b.visit(r)
	return b
}

// visit leaves the present page for the dashboard of r.
func (b *browser) visit(r *ringmain) {
	b.t.Helper()
	b.do("open the dashboard", chromedp.Navigate("http://"+r.admin[0]+"/"))
}

// watchConsole collects the errors in the console until the page is closed.
func (b *browser) watchConsole() {
	messages, ended := chromedp.Console(b.ctx), make(chan struct{})
	go func() {
		defer close(ended)
		for m, err := range messages {
			if err != nil {
				return
			}
			if m.Type == chromedp.ConsoleError || m.IsException() {
				b.mu.Lock()
				b.errors = append(b.errors, m.String()+" "+m.URL)
				b.mu.Unlock()
			}
		}
	}()
	b.t.Cleanup(func() {
		_ = chromedp.Cancel(b.ctx)
		<-ended
	})
}

// expectNoErrors fails the test if there was an error in the console.
func (b *browser) expectNoErrors() {
	b.t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.errors) > 0 {
		b.t.Errorf("errors in the browser's console:\n%s", strings.Join(b.errors, "\n"))
	}
}

// do executes steps that must succeed.
func (b *browser) do(what string, steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, testTimeout)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		b.t.Fatalf("%s: %v", what, err)
	}
}

// await waits until a JavaScript expression is true. It returns how long that took.
func (b *browser) await(what, expression string) time.Duration {
	b.t.Helper()
	start := time.Now()
	if _, err := chromedp.Run(b.ctx, chromedp.Poll[bool](expression, chromedp.WithPollingTimeout(testTimeout), chromedp.WithPollingInterval(20*time.Millisecond))); err != nil {
		b.screenshot("failure")
		b.t.Fatalf("timeout waiting until %s: %v\nthe page shows:\n%s", what, err, b.text("body"))
	}
	return time.Since(start)
}

// text returns the text of an element as it is shown.
func (b *browser) text(selector string) string {
	b.t.Helper()
	text, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("document.querySelector(`"+selector+"`).innerText"))
	if err != nil {
		b.t.Fatalf("text of %s: %v", selector, err)
	}
	return text
}

func (b *browser) click(selector string) {
	b.t.Helper()
	b.do("click "+selector, chromedp.Click(chromedp.CSS(selector)))
}

func (b *browser) write(selector, text string) {
	b.t.Helper()
	b.do("write into "+selector, chromedp.SendKeys(chromedp.CSS(selector), text))
}

// press gives an element the focus, and presses keys.
func (b *browser) press(selector, keys string) {
	b.t.Helper()
	b.do("press keys on "+selector, chromedp.Focus(chromedp.CSS(selector)), chromedp.KeyEvent(keys))
}

// resize sets the size of the page. If it is narrow, the device is a phone.
func (b *browser) resize(width, height int64) {
	b.t.Helper()
	var options []chromedp.EmulateViewportOption
	if width < 600 {
		options = append(options, chromedp.EmulateMobile, chromedp.EmulateTouch)
	}
	b.do("resize the page", chromedp.EmulateViewport(width, height, options...))
}

// prefer sets whether the user prefers light or dark pages.
func (b *browser) prefer(scheme string) {
	b.t.Helper()
	_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
	succeed(b.t, err)
}

// screenshot writes a picture of the whole page to the folder for the test's artifacts. The flag -artifacts keeps it.
func (b *browser) screenshot(name string) {
	b.t.Helper()
	picture, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
	succeed(b.t, err)
	succeed(b.t, os.WriteFile(filepath.Join(b.t.ArtifactDir(), name+".png"), picture, 0o600))
}
