"""Generates stubs from cache.proto, and calls every method of a node with grpcio.

Usage: grpc_client.py PROTO_DIRECTORY HOST:PORT
"""

import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

import grpc

TIMEOUT = 60


def generate_stubs(proto_directory):
    with tempfile.TemporaryDirectory() as out:
        outputs = [f"--python_out={out}", f"--grpc_python_out={out}"]
        protoc = [sys.executable, "-m", "grpc_tools.protoc", f"-I{proto_directory}"]
        subprocess.run([*protoc, *outputs, "pinyon/v1/cache.proto"], check=True)
        sys.path.insert(0, out)
        from pinyon.v1 import cache_pb2, cache_pb2_grpc
    return cache_pb2, cache_pb2_grpc


def expect_error(status, code, call):
    try:
        call()
    except grpc.RpcError as error:
        actual = (error.code(), dict(error.trailing_metadata()).get("pinyon-error-code"))
        assert actual == (status, code), error
    else:
        raise AssertionError(f"expected {code}")


def main(proto_directory, address):
    pb, stubs = generate_stubs(proto_directory)
    cache = stubs.CacheStub(grpc.insecure_channel(address, [("grpc.enable_http_proxy", 0)]))

    def call(method, **fields):
        return getattr(cache, method)(getattr(pb, f"{method}Request")(**fields), timeout=TIMEOUT)

    # Single keys
    key = b"\xff/binary\x00"
    assert not call("Get", key=key).HasField("entry")
    version = call("Set", key=key, value=b"nut", options={"ttl": {"seconds": 600}, "tags": ["t"]}).version
    entry = call("Get", key=key).entry
    assert (entry.value, entry.version) == (b"nut", version) and 0 < entry.ttl.seconds <= 600
    assert not call("Set", key=key, condition={"absent": True}).stored
    assert call("UpdateExpiration", key=key, remove_ttl=True).updated
    assert call("Explain", key=key).found
    assert call("Increment", key=b"n", by=-5).value == -5
    assert call("Delete", key=b"n").deleted

    # One of several concurrent callers gets the lease.
    def get_or_compute(_):
        found = call("Get", key=b"slow", lease={"seconds": 30})
        if found.lease_token:
            assert call("Set", key=b"slow", value=b"42", condition={"lease_token": found.lease_token}).stored
        return found.entry.value

    with ThreadPoolExecutor(8) as pool:
        assert sorted(pool.map(get_or_compute, range(8))) == [b""] + [b"42"] * 7
    token = call("Get", key=b"given back", lease={"seconds": 30}).lease_token
    assert call("ReleaseLease", key=b"given back", lease_token=token).released

    # Large values
    value = os.urandom(5 << 20)
    messages = [pb.UploadRequest(data=value[i : i + 65536]) for i in range(0, len(value), 65536)]
    assert cache.Upload(iter([pb.UploadRequest(header={"key": b"large"}), *messages]), timeout=TIMEOUT).stored
    assert b"".join(message.data for message in call("Download", key=b"large")) == value
    assert b"".join(message.data for message in call("Download", key=b"large", offset=-10)) == value[-10:]

    # Batches and scans
    keys = [b"k:%d" % i for i in range(100)]
    assert all(result.stored for result in call("BatchSet", items=[{"key": k, "value": k} for k in keys]).results)
    assert [result.entry.value for result in call("BatchGet", keys=keys).results] == keys
    listed, page_token = [], ""
    while True:
        page = call("ListKeys", prefix="k:", page_size=30, page_token=page_token)
        listed += page.keys
        page_token = page.next_page_token
        if not page_token:
            break
    assert sorted(listed) == sorted(keys)
    assert all(result.deleted for result in call("BatchDelete", keys=keys).results)
    call("Invalidate", tag="t")
    assert not call("Get", key=key).HasField("entry")

    # Errors
    expect_error(grpc.StatusCode.NOT_FOUND, "group_not_found", lambda: call("Get", group="none", key=key))
    expect_error(grpc.StatusCode.RESOURCE_EXHAUSTED, "response_full", lambda: call("Get", key=b"large"))
    expect_error(grpc.StatusCode.RESOURCE_EXHAUSTED, "too_large", lambda: call("Set", key=key, value=value))

    # The whole cluster
    call("Clear", group="default")
    assert not call("ListEntries").items
    assert [group.name for group in call("ListGroups").groups] == ["default"]
    print(*(member.name for member in call("ListMembers").members))


if __name__ == "__main__":
    main(*sys.argv[1:])
