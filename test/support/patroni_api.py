"""Imitates Patroni's GET /cluster: patroni_api.py PORT, in a folder.

It returns the file "reply". With the file "hang", it sends nothing. With the
file "login", it requires that USER:PASSWORD. With api.crt, it uses TLS, and
requires a client certificate from ca.crt.
"""
import base64
import ssl
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path


class Handler(BaseHTTPRequestHandler):
    def is_admitted(self):
        login = Path("login")
        return not login.exists() or self.headers["Authorization"] == (
            "Basic " + base64.b64encode(login.read_bytes()).decode())

    def do_GET(self):
        if Path("hang").exists():
            self.rfile.read()
            return
        self.send_response(200 if self.is_admitted() else 401)
        self.end_headers()
        self.wfile.write(Path("reply").read_bytes())


server = ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler)
if Path("api.crt").exists():
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile="ca.crt")
    tls.load_cert_chain("api.crt", "api.key")
    tls.verify_mode = ssl.CERT_REQUIRED
    server.socket = tls.wrap_socket(server.socket, server_side=True)
Path("listening").touch()
server.serve_forever()
