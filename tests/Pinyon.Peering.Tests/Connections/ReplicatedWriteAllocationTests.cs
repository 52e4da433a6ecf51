using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests.Connections;

/// <summary>Counts the objects that an owner allocates for a replicated write, including its peer connection.</summary>
[Collection(typeof(RunsAlone))]
public sealed class ReplicatedWriteAllocationTests
{
    private const int Rounds = 100;

    private static readonly Member[] Members = [new("owner", "owner.test:1"), new("replica", "replica.test:1")];

    private readonly ManualTimeProvider _time = new();

    [Fact]
    public void The_object_counter_counts_known_allocations_exactly()
    {
        object[] kept = new object[3];

        int?[] counts = [.. Enumerable.Range(0, Rounds).Select(i => ObjectCounter.Count(() =>
        {
            kept[0] = new long[i];
            kept[1] = new string('x', i + 1);
            kept[2] = i;
        }))];

        (counts.Min(), counts.Max()).ShouldBe((3, 3));
    }

    // With several writes in flight, the pools of asynchronous state machines are empty.
    [Theory]
    [InlineData(1)]
    [InlineData(8)]
    [SuppressMessage("Reliability", "CA2012", Justification = "Converting a write to a task would allocate.")]
    public async Task A_replicated_write_allocates_at_most_ten_objects_at_the_owner(int writesInFlight)
    {
        await using PinyonNode replica = Start("replica", new InProcessTransport(_time));
        using var connection = new ManualConnection(replica.Handler, _time);
        await using PinyonNode owner = Start("owner", connection);
        CacheGroup group = owner.GetGroup(PinyonNodeOptions.DefaultGroup);
        CacheKey key = Enumerable.Range(0, 100).Select(i => new CacheKey($"key-{i}"))
            .First(each => group.GetOwner(each).Name == "owner");
        var value = new CacheValue(new byte[100], timeToLive: TimeSpan.FromHours(1));
        CancellationToken token = TestContext.Current.CancellationToken;
        connection.DeliverRequests();
        connection.DeliverReplies();

        // An application's writes resume on the thread pool, where this thread could not count. A context keeps them
        // here, and the delegates that the runtime allocates for it are subtracted.
        var context = new ManualContext();
        SynchronizationContext? outer = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(context);
        List<int?> sending = [];
        List<int?> receiving = [];
        var writes = new ValueTask[writesInFlight];
        for (int round = 0; round < Rounds; round++)
        {
            for (int i = 0; i < writes.Length; i++)
            {
                sending.Add(ObjectCounter.Count(() => writes[i] = group.SetAsync(key, value, token)));
                writes[i].IsCompleted.ShouldBeFalse();
            }

            connection.DeliverRequests();
            int? objects = ObjectCounter.Count((Action)connection.DeliverReplies + context.RunPosted);
            receiving.Add(objects - context.WrappedDelegates);
            writes.ShouldAllBe(write => write.IsCompletedSuccessfully);
        }

        SynchronizationContext.SetSynchronizationContext(outer);

        // Skip the first half, in which buffers and pools grow. Take the average, because a single round can
        // allocate a few more objects while other tests run in the process.
        double sent = sending.Skip(sending.Count / 2).Average().ShouldNotBeNull();
        double received = receiving.Skip(Rounds / 2).Average().ShouldNotBeNull();
        TestContext.Current.TestOutputHelper!.WriteLine($"{sent} + {received} / {writesInFlight} objects");
        (sent + (received / writesInFlight)).ShouldBeInRange(1, 10);
        group.Statistics.Replicas.Replicated.ShouldBe(Rounds * writesInFlight);
    }

    private PinyonNode Start(string name, IPeerTransport transport) => new(new PinyonNodeOptions
    {
        Name = name,
        Membership = new StaticMembership(Members),
        Transport = transport,
        MemoryBytes = 16 << 20,
        TimeProvider = _time,
        Groups = [new GroupOptions { Name = PinyonNodeOptions.DefaultGroup, ReplicaCount = 1 }],
    });

    private sealed class ManualContext : PinyonContext
    {
        private readonly Queue<(SendOrPostCallback Callback, object? State)> _posted = [];

        /// <summary>The callbacks of the last <see cref="RunPosted"/> that only wrap another delegate.</summary>
        public int WrappedDelegates { get; private set; }

        public override void Post(SendOrPostCallback d, object? state) => _posted.Enqueue((d, state));

        public void RunPosted()
        {
            WrappedDelegates = 0;
            while (_posted.TryDequeue(out var next))
            {
                if (next.Callback.Target is Delegate) WrappedDelegates++;
                next.Callback(next.State);
            }
        }
    }

    /// <summary>A real peer connection whose bytes move only when the test says so, on the test's thread.</summary>
    private sealed class ManualConnection : IPeerTransport, IPeer
    {
        private readonly MemoryStream _requests = new(capacity: 8 << 10);
        private readonly MemoryStream _replies = new(capacity: 8 << 10);
        private readonly TimeProvider _time;
        private readonly InboundConnection _server;
        private OutboundConnection? _client;

        public ManualConnection(IPeerHandler handler, TimeProvider time)
        {
            _time = time;
            var port = new PeerPortContext(handler, NullLogger.Instance, time);
            _server = new InboundConnection(port, _replies);
        }

        public IPeer Connect(Member member, IPeerObserver? observer = null)
        {
            var options = new PeerConnectionOptions { Time = _time };
            _client = new OutboundConnection(member, options, observer);
            _client.Open(_requests);
            return this;
        }

        public ValueTask<PeerReply> SendAsync(
            PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken) =>
            _client!.SendAsync(request, timeout, cancellationToken);

        public void DeliverRequests() => _server.Receive(Move(_requests, _server.ReceiveBuffer));

        public void DeliverReplies() => _client!.Receive(Move(_replies, _client.ReceiveBuffer));

        public void Dispose()
        {
            _client?.Close(PeerFailure.Unreachable, "the test is over");
            _server.Dispose();
        }

        private static int Move(MemoryStream source, Memory<byte> target)
        {
            int count = (int)source.Length;
            source.GetBuffer().AsSpan(0, count).CopyTo(target.Span);
            source.SetLength(0);
            return count;
        }
    }
}
