"""The field suite, which scripts/field runs and docs/evidence/field.md describes.

command      the command line, and the scheduling of rows
catalogue    the rows of suites/field/systems.toml
system_file  a row's system file, and the rule against tuning
packages     installation of the servers
user         the ordinary user who runs Tribunal
containers   the images and hosts of the Compose and SSH rows
trial        one run of one row
results      outcomes, and their storage for each build
page         the table
"""
