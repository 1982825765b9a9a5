"""Usage: celery_client.py produce|scenario"""

import sys
from unittest import TestCase

from celery import chord, group

from celery_app import app, divide, flaky, record, report, total


def produce():
    report("ready")
    for job in map(int, sys.stdin):
        try:
            record.delay(job)
            report(f"queued {job}")
        except Exception as error:
            report(f"error {error}")
            report(f"failed {job}")


def scenario():
    check = TestCase()
    check.assertEqual(divide.delay(6, 2).get(), 3)
    check.assertRaises(ZeroDivisionError, divide.delay(1, 0).get)
    check.assertEqual(divide.apply_async((8, 2), countdown=0.2, priority=6).get(), 4)
    check.assertEqual(flaky.delay().get(), 2)
    check.assertEqual((divide.s(100, 5) | divide.s(4))().get(), 5)
    check.assertEqual(group(divide.s(i, 1) for i in range(20))().get(), list(range(20)))
    check.assertEqual(chord(divide.s(i, 1) for i in range(20))(total.s()).get(), 190)
    check.assertEqual(len(app.control.ping(timeout=60, limit=1)), 1)


{"produce": produce, "scenario": scenario}[sys.argv[1]]()
