"""The parts of acts_differential_test.py."""
