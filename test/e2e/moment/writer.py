"""
Applications that number their writes, and whose data in /data has an invariant that holds after any crash.

  writer.py run KIND SIZE   creates or checks the data, then writes constantly and reports on port 8080
  writer.py check KIND      prints the number of the last write in the data, or what is damaged
"""
import json
import mmap
import os
import random
import signal
import sqlite3
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

MIB = 1024**2
SLOWDOWN = int(os.environ.get("SLOWDOWN", "1"))
WRITE_INTERVAL_S = 0.03 * SLOWDOWN
TICK_INTERVAL_S = 0.005 * SLOWDOWN
ROWS_PER_WRITE = 8


class Damaged(Exception):
    pass


class Tables:
    """Each transaction adds 1 to several random rows and to a counter, so the sum is a multiple of the counter."""

    def write(self, number):
        ids = ",".join(map(str, random.sample(range(1, self.rows + 1), ROWS_PER_WRITE)))
        self.sql.execute("begin")
        self.sql.execute(f"update items set hits = hits + 1 where id in ({ids})")
        self.sql.execute(f"update counter set writes = {number}")
        self.sql.execute("commit")

    def query(self, text):
        self.sql.execute(text)
        return self.sql.fetchall()

    def create_tables(self, rows, padding):
        self.rows = rows
        self.sql.execute(f"create table counter as select 0 as writes, {rows} as items")
        self.sql.execute("create table items (id integer primary key, hits integer, padding bytea)")
        self.sql.execute(
            f"""with recursive ids(id) as (select 1 union all select id + 1 from ids where id < {rows})
            insert into items select id, 0, {padding} from ids"""
        )
        self.sql.execute("create index by_hits on items (hits)")

    def check_tables(self):
        [(writes, self.rows)] = self.query("select writes, items from counter")
        # The padding keeps the query from using only the index.
        [(rows, hits)] = self.query("select count(padding), sum(hits) from items")
        if (rows, hits) != (self.rows, writes * ROWS_PER_WRITE):
            raise Damaged(f"{rows} of {self.rows} rows, with a sum of {hits} instead of {writes * ROWS_PER_WRITE}")
        return writes


class Sqlite(Tables):
    """SIZE is in MiB."""

    def __init__(self, journal):
        self.journal = journal

    def connect(self, mode):
        self.sql = sqlite3.connect(f"file:/data/app.db?mode={mode}", uri=True, isolation_level=None).cursor()
        self.sql.execute(f"pragma journal_mode = {self.journal}")
        self.sql.execute("pragma wal_autocheckpoint = 30")

    def create(self, size):
        self.connect("rwc")
        self.create_tables(size * MIB // 4096, "randomblob(4000)")
        self.query("pragma wal_checkpoint(truncate)")

    def check(self):
        self.connect("rw")
        [(verdict,), *_] = self.query("pragma integrity_check")
        if verdict != "ok":
            raise Damaged(f"integrity_check: {verdict}")
        return self.check_tables()


class Postgres(Tables):
    """SIZE is in MiB. The write-ahead log is in /wal."""

    OWNER = {"user": 999, "group": 999, "extra_groups": [], "stdout": sys.stderr}

    def start(self):
        import psycopg2

        options = ["--max_wal_size=32MB", "--min_wal_size=32MB", "--log_checkpoints=off", "--checkpoint_warning=0"]
        server = subprocess.Popen(["postgres", "-D", "/data/pg", "-h", "", "-k", "/tmp", *options], **self.OWNER)
        while server.poll() is None:
            try:
                connection = psycopg2.connect(host="/tmp", user="postgres")
            except psycopg2.OperationalError:
                time.sleep(0.1)
                continue
            connection.autocommit = True
            self.sql = connection.cursor()
            return
        raise Damaged("PostgreSQL does not start")

    def create(self, size):
        for folder in ["/data/pg", "/wal/pg"]:
            os.mkdir(folder, 0o700)
            os.chown(folder, 999, 999)
        # Small segments are recycled within a second, so a log that is read later than the data no longer fits it.
        options = ["--no-sync", "--waldir=/wal/pg", "--wal-segsize=1"]
        subprocess.run(["initdb", "-D", "/data/pg", *options], check=True, **self.OWNER)
        self.start()
        self.create_tables(size * MIB // 1100, "repeat(md5(id::text), 32)::bytea")

    def check(self):
        # In a new container, another process may have the ID that this file names.
        if os.path.exists("/data/pg/postmaster.pid"):
            os.remove("/data/pg/postmaster.pid")
        self.start()
        return self.check_tables()

    def write(self, number):
        super().write(number)
        if number % 2 == 0:
            self.sql.execute("checkpoint")


class Slots:
    """Each write stores its number in all slots, in order. After a crash, they read like 8 8 8 7 7."""

    def check_slots(self, numbers):
        if numbers != sorted(numbers, reverse=True) or numbers[0] - numbers[-1] > 1:
            raise Damaged(f"the slots have the writes {sorted(set(numbers))}")
        # Completes an interrupted write.
        self.write(numbers[0])
        return numbers[-1]


class Mapped(Slots):
    """SIZE is in MiB, for two files. Without msync, the pages stay dirty, and most writes change no file's time."""

    PATHS = ["/data/first", "/data/second"]

    def create(self, size):
        for path in self.PATHS:
            with open(path, "wb") as file:
                file.write(os.urandom(size * MIB // 2))
        self.map()
        self.write(0)

    def map(self):
        views = [memoryview(mmap.mmap(os.open(path, os.O_RDWR), 0)).cast("Q") for path in self.PATHS]
        self.slots = [(view, at) for at in range(0, len(views[0]), MIB // 8) for view in views]

    def check(self):
        self.map()
        return self.check_slots([view[at] for view, at in self.slots])

    def write(self, number):
        for view, at in self.slots:
            view[at] = number


class Files(Slots):
    """SIZE is the number of small files, of which ten change."""

    def create(self, size):
        for index in range(size):
            if index % 1000 == 0:
                os.mkdir(f"/data/{index // 1000}")
            with open(f"/data/{index // 1000}/{index}", "wb") as file:
                file.write(os.urandom(512))
        self.open()
        self.write(0)

    def open(self):
        folders = sorted(name for name in os.listdir("/data") if name.isdigit())
        paths = [f"/data/{folders[slot * len(folders) // 10]}/slot-{slot}" for slot in range(10)]
        self.slots = [os.open(path, os.O_RDWR | os.O_CREAT) for path in paths]

    def check(self):
        self.open()
        return self.check_slots([int(os.pread(slot, 16, 0)) for slot in self.slots])

    def write(self, number):
        for slot in self.slots:
            os.pwrite(slot, b"%16d" % number, 0)


class Idle(Sqlite):
    """Keeps its database open, and never writes."""

    def write(self, number):
        threading.Event().wait()


KINDS = {
    "journal": lambda: Sqlite("delete"),
    "wal": lambda: Sqlite("wal"),
    "postgres": Postgres,
    "mmap": Mapped,
    "files": Files,
    "idle": lambda: Idle("delete"),
}


def check(application):
    try:
        return {"lastWrite": application.check()}
    except Exception as error:
        return {"damage": f"{type(error).__name__}: {error}"[:300]}


class Clock:
    """Measures the longest time in which this process did not run."""

    def __init__(self):
        self.lock = threading.Lock()
        self.last = time.monotonic()
        self.longest = 0

    def tick(self):
        with self.lock:
            now = time.monotonic()
            self.longest, self.last = max(self.longest, now - self.last), now

    def run(self):
        while True:
            time.sleep(TICK_INTERVAL_S)
            self.tick()

    def reset(self):
        with self.lock:
            self.longest, self.last = 0, time.monotonic()


def run(application, size):
    clock, status = Clock(), {}

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            if self.path == "/reset":
                clock.reset()
            clock.tick()
            body = {**status, "longestGapMs": round(clock.longest * 1000)}
            self.send_response(200 if status else 503)
            self.end_headers()
            self.wfile.write(json.dumps(body).encode())

        def log_message(self, *_):
            pass

    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    for work in [clock.run, ThreadingHTTPServer(("", 8080), Handler).serve_forever]:
        threading.Thread(target=work, daemon=True).start()
    if set(os.listdir("/data")) - {"lost+found"}:
        found = check(application)
    else:
        application.create(size)
        found = {"lastWrite": 0}
    status.update(atStart=found, acknowledged=found.get("lastWrite", 0))
    if "damage" in found:
        threading.Event().wait()
    while True:
        application.write(status["acknowledged"] + 1)
        status["acknowledged"] += 1
        time.sleep(WRITE_INTERVAL_S)


if sys.argv[1] == "run":
    run(KINDS[sys.argv[2]](), int(sys.argv[3]))
else:
    print(json.dumps(check(KINDS[sys.argv[2]]())))
