using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Scripting;

namespace Pinyon.Resp.Tests.Scripting;

/// <summary>Tests the requests that other members send for their clients' scripts.</summary>
public sealed class ScriptMessageTests
{
    private static readonly CacheKey[] Keys = [new("key")];

    [Fact]
    public void A_truncated_script_request_from_a_peer_is_refused_as_malformed() => RespCluster.Run(1, async cluster =>
    {
        PeerResult result = await SendAsync(cluster, ScriptProcedure.Name, new byte[5]);

        result.ErrorMessage.ShouldNotBeNull().ShouldContain("malformed");
    });

    [Theory]
    [InlineData(2, 0, "EVAL")]
    [InlineData(9, 0, "EVAL return(1) 0")]
    [InlineData(2, 100_000, "EVAL return(1) 0")]
    public void A_script_request_with_an_invalid_field_is_refused_as_malformed(
        byte protocol, int padding, string command) =>
        RespCluster.Run(1, async cluster =>
        {
            byte[] tokenId = new byte[sizeof(ulong)];
            byte[] sha = new byte[ScriptCache.ShaLength];
            byte[] header = [protocol, (byte)RespPermissions.Read, 0, 0, .. tokenId, .. sha];
            byte[] source = [.. "return 1"u8, .. Enumerable.Repeat((byte)' ', padding)];
            byte[] request = [.. header, .. TestClient.Encode(command), .. source];

            PeerResult result = await SendAsync(cluster, ScriptProcedure.Name, request);

            result.ErrorMessage.ShouldNotBeNull().ShouldContain("malformed");
        });

    [Fact]
    public void A_script_that_runs_on_another_node_can_return_a_RESP3_big_number() =>
        RespCluster.Run(2, async cluster =>
        {
            TestClient client = cluster.Connect(0);
            await client.CallAsync("HELLO 3");

            (await client.CallAsync("EVAL", "return {big_number = '12'}", 1, cluster.KeyOwnedBy(1)))
                .ShouldEndWith("12");
        });

    private static async Task<PeerResult> SendAsync(RespCluster cluster, string procedure, byte[] request)
    {
        var call = new ProcedureCall(procedure, ProcedureKind.ReadOnly, Keys, request);
        ItemOutcome outcome = await cluster.Virtual.Nodes[0].GetGroup().Api.CallAsync(call);
        return outcome.Result;
    }
}
