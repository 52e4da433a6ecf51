namespace Pinyon.Cluster.Tests;

/// <summary>Tests servers whose environment names a proxy that is down, and no exceptions to it.</summary>
[Trait("Program", "native")]
public sealed class ProxyTests
{
    private const string Server =
        "env -u no_proxy -u NO_PROXY http_proxy=http://ann:secret@127.0.0.1:9 pinyon-server --memory 64MB";

    [Fact]
    public Task Only_an_origin_on_another_machine_is_asked_through_the_proxy() => GuidePage.FromConsole($$"""
        $ echo nut >pine; python3 -m http.server 9528 --bind 127.0.0.1 >web.log 2>&1 &
        $ {{Server}} --http 9527 --groups 'near=http://localhost:9528/{key},far=http://far.example/{key}' >log &
        $ until curl -sf 127.0.0.1:9528/pine && curl -sf 127.0.0.1:9527/healthz; do sleep 0.1; done
        $ curl -s 127.0.0.1:9527/v1/groups/near/keys/pine
        nut
        $ curl -s 127.0.0.1:9527/v1/groups/far/keys/pine
        …"code":"load_failed"…
        $ until grep -e 'The request to the' log; do sleep 0.1; done
        …The request to the proxy 127.0.0.1:9 failed: …add its host to no_proxy…
        $ grep -c 'secret@' log
        0
        """).TypeAsync();

    // The listener on the first address has a full backlog, so it drops packets.
    [Fact]
    public Task An_origin_below_a_domain_of_no_proxy_is_reached_at_its_second_address() => GuidePage.FromConsole("""
        $ printf '127.0.0.%s api.corp.test\n' 2 3 >>/etc/hosts
        $ echo 'import socket, time; found = socket.getaddrinfo("api.corp.test", 9528, type=1)' >drop.py
        $ echo 'held = socket.create_server(found[0][4], backlog=0), socket.create_connection(found[0][4])' >>drop.py
        $ echo 'print(found[1][4][0], flush=True); time.sleep(600)' >>drop.py
        $ python3 drop.py >second &
        $ until test -s second || ((SECONDS > 20)); do sleep 0.1; done
        $ echo nut >pine; python3 -m http.server 9528 --bind $(cat second) >web.log 2>&1 &
        $ until curl -sf --noproxy '*' $(cat second):9528/pine || ((SECONDS > 40)); do sleep 0.1; done
        nut
        $ export no_proxy=corp.test http_proxy=http://127.0.0.1:9
        $ pinyon-server --memory 64MB --groups 'g=http://api.corp.test:9528/{key};check-key=pine' --check
        ok      g: The key 'pine' has 4 bytes.
        """).TypeAsync();

    // The names keep the addresses from being recognized as loopback.
    [Fact]
    public Task Etcd_and_members_are_reached_directly() => GuidePage.FromConsole($"""
        $ echo 127.0.0.1 etcd.example cache >>/etc/hosts
        $ export PINYON__ALLOWED_HOSTS=cache
        $ etcd >etcd.log 2>&1 &
        $ {Server} --name a --http 9527 --peer-listen 7946 --peer-transport grpc --etcd etcd.example:2379 >a.log &
        $ {Server} --name b --http 9528 --peer-listen 7947 --peer-transport grpc --etcd etcd.example:2379 >b.log &
        $ until curl -s 127.0.0.1:9528/healthz | grep 'ready.*"members":2' || ((SECONDS > 60)); do sleep 0.1; done
        …"members":2…
        $ env -u no_proxy -u NO_PROXY http_proxy=http://127.0.0.1:9 pinyon members --node cache:9527
        b …
        """).TypeAsync();
}
