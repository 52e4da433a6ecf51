using System.Text;
using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Tests.Execution;

/// <summary>Tests that commands on local keys allocate nothing between the transport's read and its write.</summary>
[Collection(typeof(RunsAlone))]
public sealed class AllocationTests
{
    private const int CommandCount = 300;

    [Theory]
    [InlineData("GET key", "$5\r\nvalue\r\n")]
    [InlineData("GET missing", "$-1\r\n")]
    [InlineData("SET key value", "+OK\r\n")]
    [InlineData("SET key value EX 60", "+OK\r\n")]
    public void A_command_on_a_locally_owned_key_allocates_no_memory(string command, string reply) =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();
            await client.CallAsync("SET key value");

            // A pool can lose its buffers to a garbage collection, whereas a command would allocate in every round.
            long leastBytes = long.MaxValue;
            for (int i = 0; i < 6; i++) leastBytes = Math.Min(leastBytes, await MeasurePipelineAsync(CommandCount));

            // Waking the connection allocates in virtual time, so compare a long pipeline with a single command.
            long extraBytes = leastBytes - await MeasurePipelineAsync(1);

            extraBytes.ShouldBeLessThan(CommandCount);

            async Task<long> MeasurePipelineAsync(int count)
            {
                byte[] pipeline = [.. Enumerable.Repeat(TestClient.Encode(command), count).SelectMany(bytes => bytes)];
                ByteBuffer replies = client.Transport.ToClient;
                client.Transport.OnChanged = null;

                long before = Allocations.OnThisThread();
                client.SendRaw(pipeline);
                while (replies.Length < count * reply.Length) await Task.Yield();
                long allocated = Allocations.OnThisThread() - before;

                Encoding.ASCII.GetString(replies.Span).ShouldBe(string.Concat(Enumerable.Repeat(reply, count)));
                replies.Consume(replies.Length);
                return allocated;
            }
        });
}
