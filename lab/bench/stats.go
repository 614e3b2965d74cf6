package main

import (
	"math"
	"slices"
)

// median returns the median of the values in v. It ignores NaNs, which stand for missing results. If there are no other
// values, median returns NaN.
func median(v []float64) float64 {
	s := slices.DeleteFunc(slices.Sorted(slices.Values(v)), math.IsNaN)
	if len(s) == 0 {
		return math.NaN()
	}
	m := len(s) / 2
	if len(s)%2 == 1 {
		return s[m]
	}
	return (s[m-1] + s[m]) / 2
}

// interval is a ratio with its 95 % confidence interval.
type interval struct{ low, mid, high float64 }

// pairedRatio returns the mean of the ratios after[i]/before[i], with a confidence interval from Student's
// distribution. It computes both from the logarithms of the ratios, so that a ratio of 2 and a ratio of 0.5 cancel each
// other out. The two values of a pair were measured right after each other, so slow and fast phases of the machine have
// little effect on their ratio.
func pairedRatio(before, after []float64) interval {
	n := min(len(before), len(after))
	if n < 2 {
		return interval{math.NaN(), math.NaN(), math.NaN()}
	}
	logs, mean := make([]float64, n), 0.0
	for i := range n {
		logs[i] = math.Log(after[i] / before[i])
		mean += logs[i] / float64(n)
	}
	variance := 0.0
	for _, l := range logs {
		variance += (l - mean) * (l - mean) / float64(n-1)
	}
	half := studentT(n-1) * math.Sqrt(variance/float64(n))
	return interval{math.Exp(mean - half), math.Exp(mean), math.Exp(mean + half)}
}

// studentT returns the two-sided 95 % quantile of Student's distribution, with the expansion of Cornish and Fisher. With at
// least 5 degrees of freedom, the error of the result is below 0.2 %. With fewer degrees, the error is larger.
func studentT(degrees int) float64 {
	const z = 1.959963985
	d := float64(degrees)
	z3, z5, z7 := math.Pow(z, 3), math.Pow(z, 5), math.Pow(z, 7)
	return z + (z3+z)/(4*d) + (5*z5+16*z3+3*z)/(96*d*d) +
		(3*z7+19*z5+17*z3-15*z)/(384*d*d*d)
}

// Differences between two builds only count if they are at least this part of the old value.
const relevant = 0.05

// verdict returns a text that says whether the new build is better or worse. higherIsBetter is true for throughput, and
// false for costs and latencies.
func (i interval) verdict(higherIsBetter bool) string {
	up, down := "better", "worse"
	if !higherIsBetter {
		up, down = down, up
	}
	switch {
	case math.IsNaN(i.mid):
		return "not measured"
	case i.low > 1+relevant:
		return up
	case i.high < 1-relevant:
		return down
	case i.low > 1-relevant && i.high < 1+relevant:
		return "same"
	}
	return "not shown"
}
