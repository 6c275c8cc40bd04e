"""Run with: python3 -B -m unittest discover --start-directory scripts"""
