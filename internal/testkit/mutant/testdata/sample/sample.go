// Package sample is what the tests of package mutant change.
package sample

func isMajority(votes, servers int) bool { return 2*votes > servers && servers > 0 }

func first(list []int) int { return list[0] }
