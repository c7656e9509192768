"""Tests of what causal.py computes. No server is needed."""

import unittest

import causal
import causal_cases


def rounds(*medians, rate=100.0):
    return [causal_cases.Figures(median, 0, 0, rate, (0.1, 0.4, 0.5), 0, 0, 0)
            for median in medians]


class CausalFigures(unittest.TestCase):
    def test_counters_become_rates_and_shares(self):
        before = causal.Counters(10, [5, 5, 5], 100, 50, {"1": 10**9})
        after = causal.Counters(12, [15, 35, 65], 500, 2050,
                                {"1": 11 * 10**8, "2": 10**8})
        self.assertEqual(
            causal.figures([1000, 2000, 9000], 3, before, after),
            (2, 2, 9, 3, (0.1, 0.3, 0.6), 200, 2000, 0.2))

    def test_modes_are_compared_within_each_round(self):
        results = {("quiet-1", "global"): rounds(1, 5, 2),
                   ("quiet-1", "strict"): rounds(2, 6, 9),
                   ("quiet-1", "select1"): rounds(0.5),
                   ("quiet-16", "global"): rounds(1, rate=200),
                   ("quiet-16", "strict"): rounds(1, rate=150)}
        self.assertEqual(causal_cases.goal(results, "quiet-1"),
                         ("+1.000 ms", "at most one round trip (0.500 ms)"))
        self.assertEqual(causal_cases.goal(results, "quiet-16")[0],
                         "0.75 of the throughput")

    def test_any_case_can_be_measured_alone(self):
        for case in causal_cases.CASES:
            text = causal_cases.table({(case, "strict"): rounds(1)})
            self.assertRegex(text, r"90\.0% +\| 10:40:50 .* not measured")
