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
