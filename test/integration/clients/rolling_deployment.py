"""Old and new psycopg and asyncpg clients around changes of column types.

The arguments are pgweir's port and the port that gets the DDL.
"""
import asyncio
import sys
from decimal import Decimal

import asyncpg
import psycopg

CLIENTS = 4


def url(port):
    return f"postgresql://app@127.0.0.1:{port}/app?sslmode=disable"


def migrate(sql):
    with psycopg.connect(url(sys.argv[2]), autocommit=True) as connection:
        connection.execute(sql)


async def store_times(connection):
    stored = set()
    for _ in range(25):
        cursor = await connection.execute(
            "INSERT INTO qc.event VALUES (%s)"
            " RETURNING extract(epoch FROM at)::int", ["1970-01-01 06:00+05"])
        stored.add((await cursor.fetchone())[0])
    return stored


async def store_prices(connection):
    return {await connection.fetchval(
        "INSERT INTO qc.price VALUES ($1) RETURNING v::text", Decimal("19.99"))
        for _ in range(25)}


async def read_prices(connection):
    return {await connection.fetchval("SELECT id FROM qc.t WHERE $1", True)
            for _ in range(25)}


async def deploy(connect, work, change, old_value, new_value):
    old = [await connect() for _ in range(CLIENTS)]
    await asyncio.gather(*map(work, old))
    migrate(change)
    new = [await connect() for _ in range(CLIENTS)]
    values = await asyncio.gather(*map(work, new + old))
    assert values == [{new_value}] * CLIENTS + [{old_value}] * CLIENTS, values
    for connection in old + new:
        await connection.close()


async def main():
    def with_psycopg():
        return psycopg.AsyncConnection.connect(url(sys.argv[1]),
                                               autocommit=True)

    def with_asyncpg():
        return asyncpg.connect(url(sys.argv[1]))

    migrate("CREATE TABLE qc.event (at timestamp);"
            "CREATE TABLE qc.price (v int)")
    await deploy(with_psycopg, store_times,
                 "ALTER TABLE qc.event ALTER at TYPE timestamptz", 21600, 3600)
    await deploy(with_asyncpg, store_prices,
                 "ALTER TABLE qc.price ALTER v TYPE numeric", "19", "19.99")
    await deploy(with_asyncpg, read_prices,
                 "ALTER TABLE qc.t ALTER id TYPE real", 1, 1)


asyncio.run(main())
