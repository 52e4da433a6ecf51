"""A member in grpcio for GrpcioServerTests: prints its port, and ends with its standard input."""

import sys
import tempfile
import threading
from concurrent import futures

import grpc
from grpc_tools import protoc


def main(protos, reply):
    with tempfile.TemporaryDirectory() as out:
        arguments = ["protoc", f"-I{protos}", f"--python_out={out}", f"--grpc_python_out={out}"]
        if protoc.main([*arguments, "pinyon/peer/v2/bulk.proto"]) != 0:
            sys.exit("bulk.proto does not compile")
        sys.path.insert(0, out)
        from pinyon.peer.v2 import bulk_pb2, bulk_pb2_grpc

    class Bulk(bulk_pb2_grpc.BulkServicer):
        """Answers by the length of the request; always with the same reply, in chunks of 5 bytes."""

        def Send(self, request_iterator, context):
            request = b"".join(chunk.data for chunk in request_iterator)
            if int.from_bytes(request[:4], "little") != len(request) - 4:
                context.abort(grpc.StatusCode.INVALID_ARGUMENT, "the length is wrong")
            if b"wait" in request:
                ended = threading.Event()
                context.add_callback(ended.set)
                print("waiting", flush=True)
                ended.wait()
            if b"refuse" in request:
                context.abort(grpc.StatusCode.INTERNAL, "kein Schlüssel, 100%\n")
            for i in range(0, len(reply), 5):
                yield bulk_pb2.Chunk(data=reply[i : i + 5])

    server = grpc.server(futures.ThreadPoolExecutor(max_workers=8))
    bulk_pb2_grpc.add_BulkServicer_to_server(Bulk(), server)
    print(server.add_insecure_port("127.0.0.1:0"), flush=True)
    server.start()
    sys.stdin.read()
    server.stop(None)


main(sys.argv[1], bytes.fromhex(sys.argv[2]))
