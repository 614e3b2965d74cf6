package admin

import "testing"

func TestAnOrderForAMoveIsEitherACancellationOrARate(t *testing.T) {
	if o, err := readOrder("cancel=true"); err != nil || !o.Cancel || o.Rate != nil {
		t.Errorf("cancel: %+v, %v", o, err)
	}
	if o, err := readOrder("rate=0"); err != nil || o.Cancel || o.Rate == nil || *o.Rate != 0 {
		t.Errorf("rate: %+v, %v", o, err)
	}
	for _, query := range []string{"", "cancel=false", "cancel=true&rate=1", "rate=-1", "rate=10000001", "rate=1&rate=2", "rate=fast", "rate=%zz", "speed=1"} {
		if o, err := readOrder(query); err == nil {
			t.Errorf("%q is taken for %+v", query, o)
		}
	}
}
