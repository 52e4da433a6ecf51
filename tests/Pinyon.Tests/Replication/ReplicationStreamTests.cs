using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Configuration;
using Pinyon.Context;
using Pinyon.Diagnostics;
using Pinyon.Placement;
using Pinyon.Replication;
using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.Replication;

/// <summary>Tests that a stream sends each key until the member accepts it, and that the stream is bounded.</summary>
public sealed class ReplicationStreamTests
{
    private static readonly MemoryPlan Memory = MemoryPlan.Largest with { WorkingBytes = MemoryPlan.MinWorkingBytes };
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly ManualTimeProvider _time = new();
    private readonly RecordingSource _source = new();
    private int _overflows;

    [Fact]
    public void A_refused_key_is_resent_until_it_is_accepted() => Run(async stream =>
    {
        _source.Refuses = _ => _source.Attempts <= 3;

        stream.Mark(_source, Write("pine"));
        stream.IsEmpty.ShouldBeFalse();
        await Task.Delay(Second, _time);

        _source.Attempts.ShouldBe(4);
        _source.Accepted.ShouldBe(["pine=1"]);
        stream.IsEmpty.ShouldBeTrue();
    });

    [Fact]
    public void Only_the_highest_queued_version_of_a_key_is_sent() => Run(async stream =>
    {
        stream.Mark(_source, Write("pine", version: 7));
        stream.Mark(_source, Write("pine", version: 9));
        stream.Mark(_source, Write("pine", version: 8));
        await Task.Delay(Second, _time);

        _source.Accepted.ShouldBe(["pine=9"]);
    });

    [Fact]
    public void A_refused_write_does_not_displace_a_newer_queued_write_of_its_key() => Run(async stream =>
    {
        _source.Refuses = _ => _source.Attempts == 1;
        _source.Reply = Task.Delay(Second, _time);
        stream.Mark(_source, Write("pine", version: 7));
        await Task.Delay(Second / 2, _time);

        stream.Mark(_source, Write("pine", version: 8));
        await Task.Delay(Second, _time);

        _source.Accepted.ShouldBe(["pine=8"]);
    });

    [Fact]
    public void The_same_key_in_two_groups_is_sent_for_both_groups() => Run(async stream =>
    {
        var otherGroup = new RecordingSource();

        stream.Mark(_source, Write("pine", version: 7));
        stream.Mark(otherGroup, Write("pine", version: 8));
        await Task.Delay(Second, _time);

        _source.Accepted.ShouldBe(["pine=7"]);
        otherGroup.Accepted.ShouldBe(["pine=8"]);
    });

    [Fact]
    public void A_queued_key_is_unaffected_when_its_buffer_is_reused() => Run(async stream =>
    {
        byte[] request = [.. "pine and its value"u8];

        stream.Mark(_source, new ReplicaWrite(new CacheKey(request.AsMemory(0, 4)), Version: 7));
        stream.Mark(_source, new ReplicaWrite(new CacheKey(request.AsMemory(0, 4)), Version: 8));
        Array.Clear(request);
        await Task.Delay(Second, _time);

        _source.Accepted.ShouldBe(["pine=8"]);
    });

    [Theory]
    [InlineData(8)] // The number of keys is the limit.
    [InlineData(60_000)] // The size of the keys is the limit.
    public void A_queue_overflow_drops_all_keys_and_is_reported(int keyLength) => Run(async stream =>
    {
        int capacity = (int)Math.Min(Memory.QueueKeys, Memory.QueueBytes / keyLength);
        for (int i = 0; i < capacity; i++) stream.Mark(_source, Write($"{i}".PadRight(keyLength)));
        _overflows.ShouldBe(0);
        stream.IsBackedUp.ShouldBeTrue();

        stream.Mark(_source, Write("last".PadRight(keyLength)));
        stream.IsBackedUp.ShouldBeFalse();
        stream.Mark(_source, Write("pine"));
        await Task.Delay(Second, _time);

        _overflows.ShouldBe(1);
        _source.Accepted.ShouldBe(["pine=1"]);
    });

    [Fact]
    public void The_stream_reports_lost_keys_and_keeps_sending_after_its_source_throws() => Run(async stream =>
    {
        _source.Refuses = key => key == "oak" ? throw new InvalidOperationException() : false;
        stream.Mark(_source, Write("oak"));
        await Task.Delay(Second, _time);

        stream.Mark(_source, Write("pine"));
        await Task.Delay(Second, _time);

        _source.Accepted.ShouldBe(["pine=1"]);
        _overflows.ShouldBe(1);
    });

    [Fact]
    public void A_key_queued_behind_many_refused_keys_is_still_sent() => Run(async stream =>
    {
        _source.Refuses = key => key != "pine";
        for (int i = 0; i < 2_000; i++) stream.Mark(_source, Write($"{i}"));

        stream.Mark(_source, Write("pine"));
        await Task.Delay(Second, _time);

        _source.Accepted.ShouldBe(["pine=1"]);
    });

    [Fact]
    public void A_paused_stream_queues_keys_and_sends_them_when_resumed() => Run(async stream =>
    {
        stream.SetPaused(true);
        stream.Mark(_source, Write("pine"));
        await Task.Delay(Second, _time);
        _source.Attempts.ShouldBe(0);

        stream.SetPaused(false);
        await Task.Delay(Second, _time);

        _source.Accepted.ShouldBe(["pine=1"]);
    });

    [Fact]
    public void Clear_drops_the_queued_keys_without_sending_them() => Run(async stream =>
    {
        stream.Mark(_source, Write("pine"));

        stream.Clear();
        await Task.Delay(Second, _time);

        _source.Attempts.ShouldBe(0);
        stream.IsEmpty.ShouldBeTrue();
    });

    [Fact]
    public void FlushAsync_waits_for_the_reply_to_a_key_in_flight() => Run(async stream =>
    {
        _source.Reply = Task.Delay(Second, _time);
        stream.Mark(_source, Write("pine"));
        await Task.Delay(Second / 2, _time);

        Task flush = stream.FlushAsync(SlotSet.All);
        flush.IsCompleted.ShouldBeFalse();
        await flush;

        _source.Accepted.ShouldBe(["pine=1"]);
    });

    [Fact]
    public void FlushAsync_waits_only_for_refused_keys_in_the_given_slots() => Run(async stream =>
    {
        _source.Refuses = _ => true;
        stream.Mark(_source, Write("pine"));
        stream.Mark(_source, Write("oak"));
        Task flush = stream.FlushAsync(SlotSet.Of([new CacheKey("pine").Slot]));
        await Task.Delay(Second, _time);
        flush.IsCompleted.ShouldBeFalse();

        _source.Refuses = key => key == "oak";
        await flush;

        _source.Accepted.ShouldBe(["pine=1"]);
    });

    private static ReplicaWrite Write(string key, ulong version = 1) => new(new CacheKey(key), version);

    private void Run(Func<ReplicationStream, Task> test) => VirtualTimeContext.Run(_time, 60 * Second, async () =>
    {
        using var meter = new NodeMeter(factory: null, "a", _time);
        var node = new NodeContext(_time, meter, NullLogger.Instance);
        var stream = new ReplicationStream("b", Memory, node, onKeysLost: () => _overflows++);
        await test(stream);
        stream.SetPaused(true);
    });

    private sealed class RecordingSource : IReplicationSource
    {
        /// <summary>The writes that the member has accepted, as <c>key=version</c>.</summary>
        public List<string> Accepted { get; } = [];

        public int Attempts { get; private set; }

        public Func<string, bool> Refuses { get; set; } = _ => false;

        /// <summary>No call returns before this task has completed.</summary>
        public Task Reply { get; set; } = Task.CompletedTask;

        public async Task<IReadOnlyList<ReplicaWrite>> SendAsync(string member, IReadOnlyList<ReplicaWrite> writes)
        {
            Attempts++;
            await Reply;
            List<ReplicaWrite> refused = [];
            foreach (ReplicaWrite write in writes)
            {
                string key = Encoding.UTF8.GetString(write.Key.Bytes.Span);
                if (Refuses(key)) refused.Add(write);
                else Accepted.Add($"{key}={write.Version}");
            }

            return refused;
        }
    }
}
