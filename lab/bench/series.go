package main

import "math"

// series has the samples of one case on one target, one for each round.
type series []sample

// A sample has several results, and pick returns one of them. median returns the median of this result over all
// samples. For example, median(rps) is the median of the commands per second.
func (s series) median(pick func(sample) float64) float64 { return median(s.values(pick)) }

// mean is like median, but for results of which a single round must show. It is NaN if a round is missing.
func (s series) mean(pick func(sample) float64) (mean float64) {
	for _, v := range s.values(pick) {
		mean += v
	}
	return mean / float64(len(s))
}

func (s series) values(pick func(sample) float64) []float64 {
	v := make([]float64, len(s))
	for i := range s {
		v[i] = pick(s[i])
	}
	return v
}

// Each of these functions returns one result from a sample. The functions are arguments for median, spread and similar
// functions.
func rps(s sample) float64  { return s.rps }
func p50(s sample) float64  { return s.p50 }
func p99(s sample) float64  { return s.p99 }
func p999(s sample) float64 { return s.p999 }
func cpu(s sample) float64  { return s.cpu }

func serversCPU(s sample) float64  { return s.servers }
func loadCPU(s sample) float64     { return s.load }
func failedShare(s sample) float64 { return s.failed }
func bothCPU(s sample) float64     { return s.cpu + s.servers }

// spread returns the factor between the median and the sample that is farthest from the median. The factor is at least 1.
func (s series) spread(pick func(sample) float64) float64 {
	middle, farthest := s.median(pick), 1.0
	for _, v := range s.values(pick) {
		if !math.IsNaN(v) {
			farthest = max(farthest, v/middle, middle/v)
		}
	}
	return farthest
}

// For each round, medianRatio divides the result in a by the result in b. It returns the median of these ratios. If
// there are no ratios, it returns NaN.
func medianRatio(a, b series, pick func(sample) float64) float64 {
	x, y := a.values(pick), b.values(pick)
	var ratios []float64
	for i := range min(len(x), len(y)) {
		ratios = append(ratios, x[i]/y[i])
	}
	return median(ratios)
}
