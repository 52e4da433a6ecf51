using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Peering.Transfers;
using static Pinyon.Peering.Tests.Transfers.ConnectedPair;

namespace Pinyon.Peering.Tests.Transfers;

/// <summary>Mixes forged frames into the real traffic of both sides of a connection.</summary>
public sealed class TransferFuzzTests
{
    private static readonly byte[] Value = new byte[300_000];
    private static readonly int[] Numbers = [0, 1, 100, 65_536, 70_000, Value.Length, int.MaxValue, -1];
    private static readonly FrameType[] Types =
    [
        .. Enum.GetValues<FrameType>().Except([FrameType.Watermarks, FrameType.Groups]), (FrameType)99, (FrameType)200,
        FrameType.LargeRequest, FrameType.LargeReply, FrameType.Data, FrameType.Credit,
    ];

    private static readonly PeerRequest[] Requests =
    [
        PeerRequests.Get("k"u8),
        PeerRequests.Get([1], [2]),
        PeerRequests.Get("k"u8) with { Operation = PeerOperation.Load },
        PeerRequests.Set("k"u8, Value),
        PeerRequests.Set("k"u8, []) with { Items = [new PeerItem("a", Value), new PeerItem("b")] },
    ];

    [Fact]
    public void Forged_frames_cause_no_exception_or_leak_in_a_short_fuzz_run() => RunSeeds(0, 100);

    [Fact]
    [Trait("Tier", "integration")]
    public void Forged_frames_cause_no_exception_or_leak_in_a_long_fuzz_run() => RunSeeds(100, 2_000);

    private static void RunSeeds(int first, int count)
    {
        foreach (int seed in Enumerable.Range(first, count))
        {
            Exception? error = Record.Exception(() => Run(pair => FuzzAsync(pair, new Random(seed))));
            error.ShouldBeNull($"seed {seed}");
        }
    }

    private static async Task FuzzAsync(ConnectedPair pair, Random random)
    {
        pair.Value = Value;
        pair.OnRequest = _ => pair.PassAsync(random.Next(3));
        List<Task> requests = [];
        for (int step = 0; step < 40 && !pair.Client.IsClosed; step++)
        {
            if (random.Next(4) == 0) requests.Add(pair.SendAsync(Pick(random, Requests), random.Next(2) == 0));
            uint id = (uint)random.Next(2 + (requests.Count / 2)) | Pick(random, [0u, FrameHeader.AcceptorIdBit]);
            FrameType type = Pick(random, Types);
            Multiplexer sender = Pick(random, [pair.Client.Multiplexer, pair.Server.Multiplexer]);
            Forge(sender, id, type, Damage(random, CreateContent(random, type)));
            await pair.PassAsync(random.Next(2));
        }

        await pair.PassAsync(60_000);
        foreach (Task request in requests.Where(request => !request.IsCompletedSuccessfully)) await FailAsync(request);
        pair.Log.Lines.Where(line => line.StartsWith("Error", StringComparison.Ordinal)).ShouldBeEmpty();
    }

    private static byte[] CreateContent(Random random, FrameType type) => type switch
    {
        FrameType.LargeRequest => CreateStart(random, OutgoingTransfer.Create(Pick(random, Requests))),
        FrameType.LargeReply => CreateStart(
            random, OutgoingTransfer.Create(new PeerReply(1, 2, [new PeerResult(PeerStatus.Found, Value)]))),
        FrameType.Request => Codecs.Messages.BytesOf(Pick(random, Requests[..3])),
        FrameType.Reply => Codecs.Messages.BytesOf(new PeerReply(1, 2, [new PeerResult(PeerStatus.NotFound)])),
        FrameType.Data => Value[..Pick(random, Numbers[..^2])],
        FrameType.Credit => BitConverter.GetBytes(Pick(random, Numbers)),
        _ => [(byte)random.Next(8)],
    };

    private static byte[] CreateStart(Random random, OutgoingTransfer transfer) => Encode(new TransferStart(
        transfer.Head,
        random.Next(3) == 0 ? Pick(random, Numbers) : Value.Length,
        random.Next(8) == 0 ? Pick(random, Numbers) : 0));

    private static byte[] Damage(Random random, byte[] content)
    {
        if (content.Length == 0 || random.Next(5) > 0) return content;
        int at = random.Next(content.Length);
        content[at] ^= (byte)(1 << random.Next(8));
        return random.Next(4) == 0 ? content[..at] : content;
    }

    private static T Pick<T>(Random random, T[] choices) => choices[random.Next(choices.Length)];
}
