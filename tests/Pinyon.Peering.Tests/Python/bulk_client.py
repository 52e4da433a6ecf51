"""Compiles bulk.proto with grpc_tools, asks a member with what came out, and prints one JSON line for each call."""

import json
import sys
import tempfile

import grpc
from grpc_tools import protoc


def main(port, protos, reply_id, request):
    with tempfile.TemporaryDirectory() as out:
        arguments = ["protoc", f"-I{protos}", f"--python_out={out}", f"--grpc_python_out={out}"]
        if protoc.main([*arguments, "pinyon/peer/v2/bulk.proto"]) != 0:
            sys.exit("bulk.proto does not compile")
        sys.path.insert(0, out)
        from pinyon.peer.v2 import bulk_pb2, bulk_pb2_grpc

    channel = grpc.insecure_channel(f"127.0.0.1:{port}")
    stub = bulk_pb2_grpc.BulkStub(channel)

    def chunks(data, size):
        return iter([bulk_pb2.Chunk(data=data[i : i + size]) for i in range(0, len(data), size)])

    def report(case, call):
        try:
            reply = b"".join(chunk.data for chunk in call())
            print(json.dumps({"case": case, "code": "OK", "reply": reply.hex()}), flush=True)
        except grpc.RpcError as error:
            print(json.dumps({"case": case, "code": error.code().name, "details": error.details()}), flush=True)

    def ask(case, data, size=60_000, **options):
        report(case, lambda: stub.Send(chunks(data, size), **{"timeout": 30, **options}))

    ask("whole", request)
    ask("chunks", request, size=7_000)
    ask("half", request[:-1])
    ask("garbage", b"\x01\x00\x00\x00\xff")
    ask("too long", b"\xff\xff\xff\x7f\x00")
    ask("compressed", request, compression=grpc.Compression.Gzip)
    report("deferred", lambda: stub.Fetch(bulk_pb2.FetchRequest(reply_id=reply_id), timeout=30))
    report("deferred again", lambda: stub.Fetch(bulk_pb2.FetchRequest(reply_id=reply_id), timeout=30))
    report("absent", lambda: channel.unary_stream("/pinyon.peer.v2.Bulk/Absent", bytes, bytes)(b"", timeout=30))


main(int(sys.argv[1]), sys.argv[2], int(sys.argv[3]), bytes.fromhex(sys.stdin.readline()))
