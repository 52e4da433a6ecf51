namespace Pinyon.Cluster.Tests.Compatibility;

/// <summary>Tests how a node with springcache's flags waits for the members in <c>--peer</c>.</summary>
public sealed class SpringcacheStartTests
{
    private const string Svc1 = "IP_ADDRESS=127.0.0.1 pinyon-server --name svc1";
    private const string Group = "localhost:8080/v1/groups/default";

    // The keys have no replica, so those of svc1 survive only if it serves the other node, and leaves gracefully.
    private const string StoreKeysOnWaitingNode = $"""
        $ etcd >etcd.log 2>&1 &
        $ pinyon-server --name own --etcd 127.0.0.1:2379 --memory 64MB --request-timeout 30s >own.log &
        $ until grep -q 'is ready' own.log; do sleep 0.1; done
        $ {Svc1} --peer svc1,own,svc2,svc3 --resp 6379 >svc1.log 2>&1 &
        $ until grep -m1 -e 'to register' -e 'is ready' svc1.log; do sleep 0.1; done
        …Waiting up to 30 s for these members to register: svc2, svc3. …
        $ until grep -q 'Finished migrating to svc1' own.log; do sleep 0.1; done
        $ curl -sf -X PUT '{Group}/keys/k[1-20]' -d x
        $ curl -s '{Group}/explain/k[1-20]' | grep -o '"owner":"svc1"'
        "owner":"svc1"
        """;

    private const string ReadKeys = $"""
        $ curl -sf '{Group}/keys/k[1-20]' | wc -c
        20
        """;

    [Fact]
    public Task A_waiting_node_serves_other_members_but_no_client_and_leaves_at_a_signal() => GuidePage.FromConsole($"""
        {StoreKeysOnWaitingNode}
        $ for port in 9999 6379; do curl -s localhost:$port; echo "$port: curl exits with $?"; done
        9999: curl exits with 7
        6379: curl exits with 7
        $ kill $!; wait $!; echo "exit code $?"
        exit code 0
        {ReadKeys}
        """).TypeAsync();

    [Fact]
    [Trait("Tier", "full")]
    public Task A_node_whose_peers_do_not_register_leaves_and_names_them() => GuidePage.FromConsole($"""
        {StoreKeysOnWaitingNode}
        $ wait $!; echo "exit code $?, $((SECONDS >= 30 ? 30 : SECONDS)) s or more"; tail -1 svc1.log
        exit code 1, 30 s or more
        pinyon-server: These members of --peer are not registered after 30 s: svc2, svc3. …
        {ReadKeys}
        """).TypeAsync();

    [Fact]
    [Trait("Tier", "full")]
    public Task A_node_that_cannot_register_itself_does_not_start() => GuidePage.FromConsole($"""
        $ {Svc1} --peer svc1 --etcd 127.0.0.1:1 2>&1 >svc1.log; echo "exit code $?"
        pinyon-server: These members of --peer are not registered after 30 s: svc1. … Check that etcd is reachable.
        exit code 1
        """).TypeAsync();
}
