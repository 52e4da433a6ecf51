"""Generates stubs from peer.proto, and uses grpcio to exchange a hello and a ping with a node's peer port.

Usage: grpc_peer.py PROTO_DIRECTORY HOST:PORT
"""

import struct
import subprocess
import sys
import tempfile
import threading

import grpc

PREFACE = b"pinyon peer "
PING = 0x01
PONG = 0x81


def generate_stubs(proto_directory):
    with tempfile.TemporaryDirectory() as out:
        outputs = [f"--python_out={out}", f"--grpc_python_out={out}"]
        protoc = [sys.executable, "-m", "grpc_tools.protoc", f"-I{proto_directory}"]
        subprocess.run([*protoc, *outputs, "pinyon/peer/v1/peer.proto"], check=True)
        sys.path.insert(0, out)
        from pinyon.peer.v1 import peer_pb2, peer_pb2_grpc
    return peer_pb2, peer_pb2_grpc


def hello():
    texts = b"".join(struct.pack("<H", len(text)) + text for text in [b"python", b"", b"", b"pinyon"])
    fields = struct.pack("<QQ", 0, 0) + texts
    return PREFACE + struct.pack("<HHH", 1, 1000, len(fields)) + fields


def frame(frame_type):
    return struct.pack("<IIB", 0, 7, frame_type)


def main(proto_directory, address):
    messages, services = generate_stubs(proto_directory)
    has_pong = threading.Event()

    def send():
        yield from (messages.Chunk(data=bytes([byte])) for byte in hello() + frame(PING))
        has_pong.wait(60)  # A node drops its unsent replies when the client ends its stream.

    answer = b""
    with grpc.insecure_channel(address, options=[("grpc.enable_http_proxy", 0)]) as channel:
        for chunk in services.PeerTunnelStub(channel).Open(send(), timeout=60):
            answer += chunk.data
            if answer.endswith(frame(PONG)):
                has_pong.set()
    assert answer.startswith(PREFACE) and answer.endswith(frame(PONG)), answer
    (name_length,) = struct.unpack_from("<H", answer, 34)
    print("pong from", answer[36:36 + name_length].decode())


main(*sys.argv[1:])
