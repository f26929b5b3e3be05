"""For tests of the shared checks themselves."""
import faults
from fault_checks import FaultChecks


def report_of(scenario):
    """Runs scenario() with checks of its own, whose problems do not fail the test."""
    faults.end()
    faults.begin(FaultChecks())
    scenario()
    report = faults.finish()
    faults.end()
    faults.begin(FaultChecks())
    return report


def finds_only(report, text):
    assert report.problems and all(text in problem for problem in report.problems), report
