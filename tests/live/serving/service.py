"""The HTTP service of every allocation. It answers with 200 or 503, and with the ID of its allocation.

It answers with 503 for its first WARM_UP seconds, and while the file SWITCH exists. It uses a bare socket, because
dozens of these start at once, and `http.server` takes much longer to import.
"""

import os
import socket
import time


def status(ready_at: float) -> str:
    if time.monotonic() < ready_at or os.path.exists(os.environ["SWITCH"]):
        return "503 Service Unavailable"
    return "200 OK"


def answer(connection: socket.socket, ready_at: float) -> None:
    # A client that is suspended in the middle of a check must not block the service.
    connection.settimeout(2)
    connection.recv(4096)
    connection.sendall(f"HTTP/1.0 {status(ready_at)}\r\n\r\n{os.environ['NOMAD_ALLOC_ID']}".encode())


def main() -> None:
    ready_at = time.monotonic() + float(os.environ["WARM_UP"])
    listener = socket.create_server(("127.0.0.1", int(os.environ["NOMAD_PORT_http"])))
    while True:
        connection, _ = listener.accept()
        with connection:
            try:
                answer(connection, ready_at)
            except OSError:
                continue


main()
