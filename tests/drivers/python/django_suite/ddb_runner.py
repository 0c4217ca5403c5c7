"""A test runner that prints how many tests passed, and how many the back end skips beyond SQLite's."""

import unittest

from django.test.runner import DiscoverRunner
from django.test.utils import iter_test_cases

# These tests depend on the clock. They get the tag "clock", which CI excludes.
CLOCK_TESTS = (".test_auto_now_and_auto_now_add", ".NowTests.test_basic", ".test_cast_from_python_to_datetime")


class Result(unittest.TextTestResult):
    passed = 0

    def addSuccess(self, test):
        super().addSuccess(test)
        self.passed += 1


class Runner(DiscoverRunner):
    def load_tests_for_label(self, label, discover_kwargs):
        tests = super().load_tests_for_label(label, discover_kwargs)
        for test in iter_test_cases(tests):
            if test.id().endswith(CLOCK_TESTS):
                test.tags = {"clock"}
        return tests

    def get_resultclass(self):
        return Result

    def suite_result(self, suite, result, **kwargs):
        ours = sum(reason.startswith("ddb:") for _, reason in result.skipped)
        print(f"{result.passed} passed, {ours} skipped for ddb, {len(result.skipped) - ours} skipped by Django")
        return super().suite_result(suite, result, **kwargs)
