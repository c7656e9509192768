from django.test import TestCase, TransactionTestCase

from blog.visit import visit


class InTransaction(TestCase):
    def test_visit(self):
        visit("first")


class Committed(TransactionTestCase):
    def test_visit(self):
        visit("second")
