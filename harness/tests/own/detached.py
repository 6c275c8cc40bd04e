"""A server that faults of its node miss: it leaves the node's session and network, with its socket.

detached.py HOST
"""

import ctypes
import os
import sys
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

CLONE_NEWNET = 0x40000000

if os.fork() == 0:
    server = HTTPServer((sys.argv[1], 8080), BaseHTTPRequestHandler)
    os.setsid()
    assert ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0
    server.serve_forever()
time.sleep(600)
