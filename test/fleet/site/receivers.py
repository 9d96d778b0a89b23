"""A mail server and a webhook on loopback. Each appends what it receives to a file of JSON lines in /share."""
import email
import email.policy
import json
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from aiosmtpd.controller import Controller


def record(name, value):
    with open(f"/share/{name}", "a") as file:
        file.write(json.dumps(value) + "\n")


class Mail:
    async def handle_DATA(self, server, session, envelope):
        message = email.message_from_bytes(envelope.content, policy=email.policy.default)
        record("mail", {"subject": message["subject"], "text": message.get_content().replace("\r", "")})
        return "250 OK"


class Web(BaseHTTPRequestHandler):
    def do_POST(self):
        self.accept("webhook", json.loads(self.rfile.read(int(self.headers["content-length"]))))

    def do_GET(self):
        self.accept("heartbeat", {})

    def accept(self, name, value):
        record(name, value)
        self.send_response(204)
        self.end_headers()


Controller(Mail(), hostname="127.0.0.1", port=2525).start()
ThreadingHTTPServer(("127.0.0.1", 8080), Web).serve_forever()
