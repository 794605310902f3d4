"""A small OpenID Connect provider on a loopback port. PyJWT signs its tokens."""
import http.server
import json
import ssl
import threading
import time

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, rsa


class Documents(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        provider = self.server
        provider.requests += 1
        self.send_response(503 if provider.down else 200)
        body = json.dumps({"/.well-known/openid-configuration": {"issuer": provider.url, "jwks_uri": f"{provider.url}/keys"},
                           "/keys": provider.key_set()}.get(self.path)).encode()
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        """Keeps the test's output short."""


class Provider(http.server.HTTPServer):
    def __init__(self, certificate: str, private_key: str) -> None:
        super().__init__(("127.0.0.1", 0), Documents)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, private_key)
        self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url, self.requests, self.down = f"https://127.0.0.1:{self.server_port}", 0, False
        self.replace_keys()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def replace_keys(self) -> None:
        self.keys = {"RS256": rsa.generate_private_key(65537, 2048), "ES256": ec.generate_private_key(ec.SECP256R1())}
        self.keys["PS256"] = self.keys["RS256"]

    def key_set(self) -> dict:
        return {"keys": [{**json.loads(jwt.get_algorithm_by_name(name).to_jwk(key.public_key())), "kid": name}
                         for name, key in self.keys.items()]}

    def token(self, algorithm: str = "RS256", **changes: object) -> str:
        """A claim with the value None is left out."""
        claims = {"iss": self.url, "aud": ["cairn"], "sub": "u1", "groups": ["other", "staff"], "exp": int(time.time()) + 600, **changes}
        key = {**self.keys, "HS256": "shared", "none": None}[algorithm]
        return jwt.encode({k: v for k, v in claims.items() if v is not None}, key, algorithm, {"kid": algorithm})
