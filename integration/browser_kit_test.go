package integration

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// browser is a headless Chromium that shows one page of a Ringmain process.
type browser struct {
	t    testing.TB
	page *devTools
}

// openBrowser starts a browser that runs until the end of the test. Call it before starting servers: it leaves the test to
// the gate, and its start keeps the processors busy.
func openBrowser(t testing.TB) *browser {
	t.Helper()
	b := &browser{t: t, page: startChromium(t)}
	b.do("Emulation.setFocusEmulationEnabled", devToolsParams{"enabled": true})
	b.resize(1280, 900)
	return b
}

// do calls a method of the DevTools protocol that must succeed.
func (b *browser) do(method string, params devToolsParams) {
	b.t.Helper()
	succeed(b.t, b.page.call(method, params, nil))
}

// visit leaves the present page for the dashboard of r.
func (b *browser) visit(r *ringmain) {
	b.t.Helper()
	b.do("Page.navigate", devToolsParams{"url": "http://" + r.admin[0] + "/"})
	b.await("the dashboard is loaded", fmt.Sprintf("location.host === '%s' && document.readyState === 'complete'", r.admin[0]))
}

// consoleErrors returns the errors in the console so far.
func (b *browser) consoleErrors() string {
	b.t.Helper()
	b.await("earlier events have arrived", "true")
	return strings.Join(b.page.consoleErrors, "\n")
}

// expectNoErrors fails the test if there was an error in the console.
func (b *browser) expectNoErrors() {
	b.t.Helper()
	if all := b.consoleErrors(); all != "" {
		b.t.Errorf("errors in the browser's console:\n%s", all)
	}
}

// await waits until a JavaScript expression is true. It may throw until then, such as for a missing element. await returns how long
// it has waited.
func (b *browser) await(what, expression string) time.Duration {
	b.t.Helper()
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for start := time.Now(); ; <-tick.C {
		var holds bool
		err := b.page.evaluate(expression, &holds)
		if err == nil && holds {
			return time.Since(start)
		}
		if time.Since(start) > browserTimeout {
			var text string
			_ = b.page.evaluate("document.body.innerText", &text) // err tells if the browser is gone
			b.t.Errorf("timeout waiting until %s (last error: %v)\nthe page shows:\n%s", what, err, text)
			b.screenshot("failure")
			b.t.FailNow()
		}
	}
}

// click waits until the mouse can reach an element, and clicks it. Both happen in one step of the page, because each refresh can move
// the element.
func (b *browser) click(selector string) {
	b.t.Helper()
	b.await(selector+" can be clicked", fmt.Sprintf(`(() => {
		const element = document.querySelector(%q);
		element.scrollIntoView({block: 'center', behavior: 'instant'});
		const box = element.getBoundingClientRect();
		const hit = document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2);
		if (!element.contains(hit) || element.disabled) return false;
		element.focus();
		hit.click();
		return true;
	})()`, selector))
}

// focus waits until an element accepts the focus.
func (b *browser) focus(selector string) {
	b.t.Helper()
	b.await(selector+" has the focus", fmt.Sprintf("((e) => (e.focus(), e === document.activeElement))(document.querySelector(%q))", selector))
}

// write types text into a field.
func (b *browser) write(selector, text string) {
	b.t.Helper()
	b.focus(selector)
	b.do("Input.insertText", devToolsParams{"text": text})
}

// keyboardKeys has the virtual key code of each key that tests press, and the text that it types.
var keyboardKeys = map[string]struct {
	code int
	text string
}{"Enter": {13, "\r"}, "End": {35, ""}, "Home": {36, ""}, "ArrowLeft": {37, ""}, "d": {'D', "d"}}

// press gives an element the focus, and presses one of keyboardKeys.
func (b *browser) press(selector, name string) {
	b.t.Helper()
	key, known := keyboardKeys[name]
	if !known {
		b.t.Fatalf("%s is not in keyboardKeys: add it", name)
	}
	b.focus(selector)
	b.do("Input.dispatchKeyEvent", devToolsParams{"type": "keyDown", "key": name, "windowsVirtualKeyCode": key.code, "text": key.text})
	b.do("Input.dispatchKeyEvent", devToolsParams{"type": "keyUp", "key": name, "windowsVirtualKeyCode": key.code})
}

// resize sets the size of the page. If it is narrow, the device is a phone.
func (b *browser) resize(width, height int) {
	b.t.Helper()
	phone := width < 600
	b.do("Emulation.setDeviceMetricsOverride", devToolsParams{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": phone})
	b.do("Emulation.setTouchEmulationEnabled", devToolsParams{"enabled": phone})
}

// prefer sets whether the user prefers light or dark pages.
func (b *browser) prefer(scheme string) {
	b.t.Helper()
	b.do("Emulation.setEmulatedMedia", devToolsParams{"features": []devToolsParams{{"name": "prefers-color-scheme", "value": scheme}}})
}

// screenshot writes a picture of the whole page to the folder for the test's artifacts, if the flag -artifacts keeps that folder.
func (b *browser) screenshot(name string) {
	b.t.Helper()
	if flag.Lookup("test.artifacts").Value.String() != "true" {
		return
	}
	var picture struct{ Data []byte }
	succeed(b.t, b.page.call("Page.captureScreenshot", devToolsParams{"captureBeyondViewport": true}, &picture))
	succeed(b.t, os.WriteFile(filepath.Join(b.t.ArtifactDir(), name+".png"), picture.Data, 0o600))
}
