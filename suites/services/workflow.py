"""A DBOS workflow that charges an order. Usage: EXECUTOR MODE

transaction  charges in a DBOS transaction, which is documented to commit exactly once
step         charges in an ordinary step, which is documented to run at least once

The response waits for the result, because a workflow that ends with an error promises no effect.
"""

import importlib
import sys

from endpoint import serve

dbos, sql = map(importlib.import_module, ["dbos", "sqlalchemy"])
executor, mode = sys.argv[1:]
URL = "postgresql+psycopg://postgres@db/postgres"
INSERT = sql.text("insert into charges values (:id)")

dbos.DBOS(config={"name": "orders", "system_database_url": URL, "executor_id": executor})
source = dbos.SQLAlchemyDatasource.create(URL)


def charge_in_transaction(order: int) -> None:
    source.sql_session().execute(INSERT, {"id": order})


def charge_in_step(order: int) -> None:
    with source.engine.begin() as connection:
        connection.execute(INSERT, {"id": order})


charge = {
    "transaction": source.transaction(charge_in_transaction),
    "step": dbos.DBOS.step(retries_allowed=True)(charge_in_step),
}[mode]


def process(order: int) -> None:
    charge(order)


workflow = dbos.DBOS.workflow()(process)


def submit(order: int) -> None:
    with dbos.SetWorkflowID(str(order)):
        workflow(order)


dbos.DBOS.launch()
serve(submit)
