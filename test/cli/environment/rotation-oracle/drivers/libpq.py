# libpq, through psycopg2. See ../drivers.ts for the protocol.
import sys
from contextlib import closing

import psycopg2


def answer(query, text, *_):
    if not query:
        fields = psycopg2.extensions.parse_dsn(text)
        return [fields.get(key, "") for key in ("host", "port", "user", "password", "dbname")]
    with closing(psycopg2.connect(text)) as connection:
        cursor = connection.cursor()
        cursor.execute(query)
        return cursor.fetchone()


for line in sys.stdin:
    try:
        print("ok", *answer(*line[:-1].split("\t")), sep="\t", flush=True)
    except (psycopg2.Error, UnicodeError) as error:
        print(repr(error), flush=True)
