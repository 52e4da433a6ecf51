using System.Text.Json;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Tests.Bulk;
using Pinyon.Peering.Tests.Hosting;

namespace Pinyon.Peering.Tests.Python;

/// <summary>Checks that a Python client that is generated from the .proto file can call a member.</summary>
[Trait("Tier", "integration")]
public sealed class GrpcioClientTests
{
    [Fact]
    public async Task GrpcioClient_EveryKindOfCall_HasTheExpectedResult()
    {
        var handler = new RecordingPeerHandler();
        await using GrpcHost host = await GrpcHost.StartAsync(handler);
        PeerRequest set = PeerRequests.Set("key"u8, new byte[200_000]);
        set = set with { Items = [set.Items[0], new PeerItem("other")] };
        byte[] request = MisbehavingServers.WithLengthPrefix(Bytes.Of(set, RequestCodec.Write));
        var waiting = new PeerReply(1, 2, [new PeerResult(PeerStatus.Found, new byte[200_000])]);
        ulong replyId = host.DeferredReplies.Add(waiting, connectionKey: this);
        using var client = PythonProcess.Start(
            "bulk_client.py", $"{host.Address.Port}", PythonProcess.InOutput("Protos"), $"{replyId}");
        await client.WriteLineAsync(Convert.ToHexString(request));

        IReadOnlyDictionary<string, JsonElement> cases =
            await client.ReadCasesAsync(TestContext.Current.CancellationToken);

        cases.ToDictionary(pair => pair.Key, pair => pair.Value.GetProperty("code").GetString()).ShouldBe(
            new Dictionary<string, string?>
            {
                ["whole"] = "OK",
                ["chunks"] = "OK",
                ["half"] = "INVALID_ARGUMENT",
                ["garbage"] = "INVALID_ARGUMENT",
                ["too long"] = "RESOURCE_EXHAUSTED",
                ["compressed"] = "UNIMPLEMENTED",
                ["deferred"] = "OK",
                ["deferred again"] = "NOT_FOUND",
                ["absent"] = "UNIMPLEMENTED",
            },
            ignoreOrder: true);
        ResultOf(cases["chunks"]).Value.ToArray().ShouldBe("key"u8.ToArray());
        ResultOf(cases["deferred"]).Value.Length.ShouldBe(200_000);
        handler.Requests.Select(asked => asked.Items[0].Value.Length).ShouldBe([200_000, 200_000]);
    }

    private static PeerResult ResultOf(JsonElement answer)
    {
        byte[] reply = Convert.FromHexString(answer.GetProperty("reply").GetString()!);
        ReplyCodec.Read(reply.AsMemory(sizeof(uint)), out PeerReply? read).ShouldBe(ProtocolError.None);
        return read!.Results[0];
    }
}
