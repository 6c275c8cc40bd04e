"""Shows without Tribunal that a torn checkpoint write destroys a DuckDB database.

It builds the files that a power failure leaves if only a part of one write reaches
the disk. The controls keep none and all of that write. See docs/evidence/findings.md.
"""

import importlib
import tempfile
from pathlib import Path

# The first block follows three headers, and holds metadata.
PAGE = 4096
BLOCK_START = 3 * PAGE
BLOCK_SIZE = 64 * PAGE

duckdb = importlib.import_module("duckdb")

with tempfile.TemporaryDirectory() as directory:
    path = Path(directory, "original.db")
    with duckdb.connect(path) as database:
        database.execute("create table t as select 1 as v; checkpoint")
        database.execute("insert into t values (2)")
        before, log = path.read_bytes(), Path(f"{path}.wal").read_bytes()
        database.execute("checkpoint")
        after = path.read_bytes()
    for kept in (0, PAGE, BLOCK_SIZE):
        image, end = Path(directory, f"{kept}.db"), BLOCK_START + kept
        image.write_bytes(before[:BLOCK_START] + after[BLOCK_START:end] + before[end:])
        Path(f"{image}.wal").write_bytes(log)
        try:
            with duckdb.connect(image) as database:
                result = database.execute("select v from t").fetchall()
        except duckdb.Error as error:
            result = error
        print(f"{kept} bytes of the write survive: {result}")
