package main

import (
	"fmt"
	"slices"
)

// step is one figure that is measured on several stores.
type step struct {
	name    string
	rounds  int
	measure func(subject) (float64, error)
}

// takeTurns measures each store once in every round. It prints the medians, and the
// ratios of the first store to the others within a round.
func (s step) takeTurns(subjects []subject) error {
	figures := make([][]float64, len(subjects))
	ratios := make([][]float64, len(subjects))
	for round := range s.rounds {
		for i, sub := range subjects {
			figure, err := s.measure(sub)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", sub.name, s.name, err)
			}
			figures[i] = append(figures[i], figure)
			ratios[i] = append(ratios[i], figures[0][round]/figure)
		}
	}
	fmt.Println(s.name + ":")
	for i, sub := range subjects {
		slices.Sort(figures[i])
		slices.Sort(ratios[i])
		fmt.Printf("  %-12s %12.0f", sub.name, figures[i][s.rounds/2])
		if i > 0 {
			fmt.Printf("  ratio %.2f (%.2f to %.2f)", ratios[i][s.rounds/2], ratios[i][0], ratios[i][s.rounds-1])
		}
		fmt.Println()
	}
	return nil
}
