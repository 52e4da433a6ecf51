using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests.Codecs;

/// <summary>Checks that reading a corrupted message never throws and allocates little.</summary>
[Collection(typeof(RunsAlone))]
public sealed class DamagedMessageTests
{
    private const int Seed = 20261218;

    /// <summary>
    /// The maximum allocation per message byte. The worst valid message consists of empty results, each 3 bytes on the
    /// wire and about 90 in memory.
    /// </summary>
    private const int MaxAllocationPerByte = 40;

    [Fact]
    public void A_message_truncated_at_any_byte_is_a_protocol_error()
    {
        var random = new Random(Seed);
        foreach (PeerOperation operation in Messages.Operations)
        {
            ReadOnlyMemory<byte> request = Messages.BytesOf(Messages.AnyRequest(random, operation));
            ReadOnlyMemory<byte> reply = Messages.BytesOf(Messages.AnyReply(random));

            for (int i = 0; i < request.Length; i++)
            {
                RequestCodec.Read(request[..i], out PeerRequest? read)
                    .ShouldNotBe(ProtocolError.None, $"{operation}, {i}");
                read.ShouldBeNull();
            }

            for (int i = 0; i < reply.Length; i++)
            {
                ReplyCodec.Read(reply[..i], out PeerReply? read).ShouldNotBe(ProtocolError.None, $"seed {Seed}, {i}");
                read.ShouldBeNull();
            }
        }
    }

    [Fact]
    public void A_message_with_a_trailing_byte_is_malformed()
    {
        var random = new Random(Seed);
        byte[] request = Messages.BytesOf(Messages.AnyRequest(random, PeerOperation.Set));
        byte[] reply = Messages.BytesOf(Messages.AnyReply(random));

        RequestCodec.Read((byte[])[.. request, 0], out _).ShouldBe(ProtocolError.Malformed);
        ReplyCodec.Read((byte[])[.. reply, 0], out _).ShouldBe(ProtocolError.Malformed);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void Reading_a_corrupt_message_neither_throws_nor_allocates_much()
    {
        var random = new Random(Seed);
        for (int i = 0; i < Tier.Size(usual: 8_000, full: 40_000); i++)
        {
            bool isRequest = i % 2 == 0;
            byte[] good = isRequest
                ? Messages.BytesOf(Messages.AnyRequest(random, Messages.Operations[i / 2 % Messages.Operations.Length]))
                : Messages.BytesOf(Messages.AnyReply(random));
            byte[] bytes = Damage.Of(good, random);
            if (i % 10 == 0) random.NextBytes(bytes);
            string where = $"seed {Seed}, round {i}: {Convert.ToHexString(bytes)}";

            long taken = BytesTakenBy(bytes, isRequest, where);

            taken.ShouldBeLessThan(4096 + (MaxAllocationPerByte * (long)bytes.Length), where);
        }
    }

    [Theory]
    [InlineData(100_000, ProtocolError.Malformed)]
    [InlineData(100_001, ProtocolError.TooManyItems)]
    [InlineData(-1, ProtocolError.TooManyItems)]
    internal void An_impossible_item_count_allocates_no_items(int announced, ProtocolError expected)
    {
        byte[] request = [1, 0, 0, 13, 0, 0, 0, 1, 0, 103, 0, 0, 0, 0, .. BitConverter.GetBytes(announced), 0, 0];
        byte[] reply = [0, 0, 6, 0, 0, 0, .. BitConverter.GetBytes(announced), 0, 0];

        RequestCodec.Read(request, out _).ShouldBe(expected);
        ReplyCodec.Read(reply, out _).ShouldBe(expected);

        // Other tests can empty the shared caches of names and enum values, so take the least of several reads.
        Enumerable.Range(0, 5).Min(_ => BytesTakenBy(request, isRequest: true, "")).ShouldBeLessThan(256);
        Enumerable.Range(0, 5).Min(_ => BytesTakenBy(reply, isRequest: false, "")).ShouldBeLessThan(256);
    }

    private static long BytesTakenBy(byte[] bytes, bool isRequest, string where)
    {
        long before = Allocations.OnThisThread();
        try
        {
            _ = isRequest ? RequestCodec.Read(bytes, out _) : ReplyCodec.Read(bytes, out _);
        }
        catch (Exception fault)
        {
            throw new InvalidOperationException(where, fault);
        }

        return Allocations.OnThisThread() - before;
    }
}
