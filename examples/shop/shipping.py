"""A service that takes part in global transactions with nothing but HTTP. See docs/guides/http-participants.md.

Environment:
  PORT                where it listens; 0 for any free port
  DATA                its SQLite file
  TRANSACTIONS_URL    the HTTP address of a gateway
  TRANSACTIONS_TOKEN  a token with the role `service`, if the gateway has logins
  WEBHOOK_SECRET      the secret of the participant `shipping`
"""

import json
import os
import sqlite3
import threading
from contextlib import contextmanager
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.error import HTTPError
from urllib.parse import quote
from urllib.request import ProxyHandler, Request, build_opener

from standardwebhooks import Webhook, WebhookVerificationError

MAX_BODY_BYTES = 100_000
TRIED, COMMITTED, ROLLED_BACK, SUSPENDED = 1, 2, 3, 4

# The fence makes repeated, early and late calls harmless. Its row and the work share one local transaction.
INSERT = "INSERT INTO tcc_fence_log VALUES (:xid, :branchId, 'shipping', :status, CURRENT_TIMESTAMP, CURRENT_TIMESTAMP) ON CONFLICT DO NOTHING"
DECIDE = "UPDATE tcc_fence_log SET status = :status, gmt_modified = CURRENT_TIMESTAMP WHERE xid = :xid AND branch_id = :branchId AND status = 1"
READ = "SELECT status FROM tcc_fence_log WHERE xid = :xid AND branch_id = :branchId"

TABLES = """
PRAGMA journal_mode = WAL;
CREATE TABLE IF NOT EXISTS tcc_fence_log (xid TEXT, branch_id INTEGER, action_name TEXT, status INTEGER, gmt_create TEXT, gmt_modified TEXT, PRIMARY KEY (xid, branch_id));
CREATE TABLE IF NOT EXISTS shipments (xid TEXT, branch_id INTEGER, order_id TEXT, address TEXT, state TEXT, PRIMARY KEY (xid, branch_id));
"""

webhook = Webhook(os.environ["WEBHOOK_SECRET"])
gateway = build_opener(ProxyHandler({}))
database = sqlite3.connect(os.environ["DATA"], check_same_thread=False)
database.executescript(TABLES)
database_lock = threading.Lock()


@contextmanager
def local_transaction():
    with database_lock, database:
        yield database


def register(xid, data, traceparent):
    """Returns the id of the new branch."""
    token = os.environ.get("TRANSACTIONS_TOKEN")
    headers = {"content-type": "application/json", "authorization": token and f"Bearer {token}", "traceparent": traceparent}
    request = Request(
        f"{os.environ['TRANSACTIONS_URL']}/transactions/{quote(xid, safe='')}/branches",
        json.dumps({"participant": "shipping", "data": data}).encode(),
        {name: value for name, value in headers.items() if value},
    )
    with gateway.open(request, timeout=30) as answer:
        return json.load(answer)["branchId"]


def prepare(headers, body):
    xids = {headers.get(name) for name in ("TX_XID", "Seata-Xid")} - {None}
    if len(xids) != 1:
        return 400, {"error": "this needs one transaction, in the header TX_XID"}
    try:
        shipment = json.loads(body)
        order, address = str(shipment["order"]), str(shipment["address"])
    except (ValueError, KeyError, TypeError):
        return 400, {"error": "the body must have an order and an address"}
    # Whatever can be refused is refused before there is a branch.
    if address == "nowhere":
        return 422, {"error": "we do not ship there"}

    xid = xids.pop()
    try:
        branch = {"xid": xid, "branchId": register(xid, {"order": order}, headers.get("traceparent"))}
    except (OSError, HTTPException) as error:
        if isinstance(error, HTTPError) and error.code == 409:
            return 409, {"error": "the transaction has ended"}
        # A branch may exist all the same, so the caller must roll back.
        return 502, {"error": f"no branch was registered: {error}"}
    with local_transaction() as db:
        if db.execute(INSERT, {**branch, "status": TRIED}).rowcount == 0:
            return 409, {"error": "the transaction was rolled back"}
        db.execute("INSERT INTO shipments VALUES (?, ?, ?, ?, 'prepared')", (xid, branch["branchId"], order, address))
    return 201, {"order": order}


def finish(headers, body):
    try:
        callback = webhook.verify(body, dict(headers))
    except (WebhookVerificationError, ValueError):
        return 401, {"error": "the signature is wrong"}
    if callback["type"] == "commit":
        goal, done, work = COMMITTED, {COMMITTED}, "UPDATE shipments SET state = 'shipped'"
    else:
        goal, done, work = ROLLED_BACK, {ROLLED_BACK, SUSPENDED}, "DELETE FROM shipments"
    with local_transaction() as db:
        if goal == ROLLED_BACK:
            db.execute(INSERT, {**callback, "status": SUSPENDED})
        if db.execute(DECIDE, {**callback, "status": goal}).rowcount == 1:
            db.execute(f"{work} WHERE xid = :xid AND branch_id = :branchId", callback)
        (status,) = db.execute(READ, callback).fetchone() or (None,)
    if status is None:
        return 202, {"state": "not prepared yet"}
    return (200, {}) if status in done else (409, {"error": "the branch has ended the other way"})


def list_shipments(_headers, _body):
    with local_transaction() as db:
        rows = db.execute("SELECT order_id, state FROM shipments ORDER BY rowid").fetchall()
    return 200, [{"order": order, "state": state} for order, state in rows]


ROUTES = {("POST", "/shipments"): prepare, ("POST", "/callback"): finish, ("GET", "/shipments"): list_shipments}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle_route(self):
        route = ROUTES.get((self.command, self.path))
        length = self.headers.get("content-length", "0")
        if not route:
            return self.send_error(404)
        if not length.isdecimal() or int(length) > MAX_BODY_BYTES:
            return self.send_error(413)
        status, answer = route(self.headers, self.rfile.read(int(length)))
        text = json.dumps(answer).encode()
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_POST = handle_route

    def log_request(self, *_args):
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 256


server = Server(("127.0.0.1", int(os.environ.get("PORT", "0"))), Handler)
print(f"listening on {server.server_port}", flush=True)
server.serve_forever()
