"""The ways in which a row can end without an outcome."""


class Refused(Exception):
    """The command line or a file of the suite is wrong. Nothing runs."""


class NotRun(Exception):
    """This machine cannot provide what the row needs."""


class Interrupted(Exception):
    """A signal ended the row, so it says nothing about the build."""
