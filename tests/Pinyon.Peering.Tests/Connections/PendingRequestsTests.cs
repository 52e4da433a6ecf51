using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Testing.InProcess;

namespace Pinyon.Peering.Tests.Connections;

public sealed class PendingRequestsTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly PeerReply Reply = new(1, 2, []);
    private static readonly PeerRequest Request = PeerRequests.Get("k"u8);

    private readonly ManualTimeProvider _time = new();
    private readonly PendingRequests _calls;

    public PendingRequestsTests() =>
        _calls = new PendingRequests(static () => new TimeoutException(), observer: null, _time);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_reply_completes_its_request_and_frees_the_request_ID()
    {
        PendingRequest call = Open(Second);
        Task<PeerReply> answer = call.ReplyTask.AsTask();

        Complete(call.Id);

        (await answer).ShouldBe(Reply);
        _calls.Remove(call.Id).ShouldBeNull();
        _calls.IsEmpty.ShouldBeTrue();
    }

    [Fact]
    public void The_answered_requests_of_many_connections_cause_a_single_tick()
    {
        for (int i = 1; i <= 100; i++)
        {
            var connection = new PendingRequests(static () => new TimeoutException(), observer: null, _time);
            connection.TryAdd(Request, i * Second, out PendingRequest? call).ShouldBeTrue();
            connection.Remove(call.Id);
        }

        _time.AdvanceToNext();

        _time.PendingTimers.ShouldBe(0);
    }

    [Fact]
    public async Task A_request_that_times_out_does_not_affect_other_requests()
    {
        Task<PeerReply> hasty = Open(Second).ReplyTask.AsTask();
        PendingRequest patientCall = Open(3 * Second);
        Task<PeerReply> patient = patientCall.ReplyTask.AsTask();
        Task<PeerReply> middle = Open(2 * Second).ReplyTask.AsTask();

        _time.Advance(Second);
        await Should.ThrowAsync<TimeoutException>(hasty);
        middle.IsCompleted.ShouldBeFalse();
        _time.Advance(Second);
        await Should.ThrowAsync<TimeoutException>(middle);
        Complete(patientCall.Id);

        (await patient).ShouldBe(Reply);
    }

    [Fact]
    public async Task A_request_ignores_the_timeout_and_cancellation_of_an_earlier_one()
    {
        using var leaving = new CancellationTokenSource();
        PendingRequest first = Open(Second);
        first.RegisterCancellation(leaving.Token);
        ValueTask<PeerReply> answer = first.ReplyTask;
        Complete(first.Id);
        (await answer).ShouldBe(Reply);
        PendingRequest second = Open(3 * Second);
        Task<PeerReply> waits = second.ReplyTask.AsTask();

        await leaving.CancelAsync();
        _time.Advance(Second);

        waits.IsCompleted.ShouldBeFalse();
        Complete(second.Id);
        (await waits).ShouldBe(Reply);
    }

    [Fact]
    public async Task A_cancelled_request_throws_with_its_cancellation_token()
    {
        using var leaving = new CancellationTokenSource();
        PendingRequest call = Open(Second);
        Task<PeerReply> answer = call.ReplyTask.AsTask();
        call.RegisterCancellation(leaving.Token);

        await leaving.CancelAsync();

        (await Should.ThrowAsync<OperationCanceledException>(answer)).CancellationToken.ShouldBe(leaving.Token);
        _calls.Remove(call.Id).ShouldBeNull();
    }

    [Theory]
    [InlineData(PeerOperation.Load, true)]
    [InlineData(PeerOperation.Get, false)]
    internal async Task A_cancellation_is_reported_to_the_other_side_only_if_it_may_be_waiting(
        PeerOperation operation, bool isTold)
    {
        List<(uint, bool)> left = [];
        var calls = new PendingRequests(
            static () => new TimeoutException(), observer: null, _time)
        { OnAbandoned = (id, isCancelledLoad) => left.Add((id, isCancelledLoad)) };
        using var leaving = new CancellationTokenSource();
        calls.TryAdd(Request with { Operation = operation }, Second, out PendingRequest? call).ShouldBeTrue();
        uint number = call.Id;
        Task<PeerReply> answer = call.ReplyTask.AsTask();
        call.RegisterCancellation(leaving.Token);

        await leaving.CancelAsync();

        await Should.ThrowAsync<OperationCanceledException>(answer);
        left.ShouldBe([(number, isTold)]);
        calls.Close(new TimeoutException());
    }

    [Fact]
    public async Task Every_request_ends_even_if_the_cleanup_of_an_abandoned_one_throws()
    {
        var calls = new PendingRequests(static () => new TimeoutException(), observer: null, _time)
        {
            OnAbandoned = static (_, _) => throw new IOException(),
        };
        calls.TryAdd(Request, Second, out PendingRequest? first).ShouldBeTrue();
        calls.TryAdd(Request, Second, out PendingRequest? second).ShouldBeTrue();

        _time.Advance(Second);

        await Should.ThrowAsync<IOException>(first.ReplyTask.AsTask());
        await Should.ThrowAsync<IOException>(second.ReplyTask.AsTask());
    }

    [Fact]
    public async Task New_requests_are_refused_while_all_request_IDs_are_in_use()
    {
        PendingRequest[] all = [.. Enumerable.Range(0, PendingRequests.MaxCount).Select(_ => Open(Second))];
        _calls.TryAdd(Request, Second, out _).ShouldBeFalse();

        Task<PeerReply> answer = all[7].ReplyTask.AsTask();
        Complete(all[7].Id);
        (await answer).ShouldBe(Reply);

        _calls.TryAdd(Request, Second, out _).ShouldBeTrue();
        all.Select(call => call.Id).Distinct().Count().ShouldBe(all.Length);
    }

    [Fact]
    public async Task Close_fails_pending_requests_and_refuses_new_ones()
    {
        Task<PeerReply> answer = Open(Second).ReplyTask.AsTask();

        _calls.Close(new InvalidOperationException("gone"));

        (await Should.ThrowAsync<InvalidOperationException>(answer.WaitAsync(30 * Second, Token)))
            .Message.ShouldBe("gone");
        _calls.TryAdd(Request, Second, out _).ShouldBeFalse();
        _time.PendingTimers.ShouldBe(0);
    }

    [Fact]
    public void The_maximum_request_timeout_fits_a_system_timer()
    {
        var calls = new PendingRequests(static () => new TimeoutException(), observer: null, TimeProvider.System);

        calls.TryAdd(Request, PinyonNodeOptions.MaxRequestTimeout, out _).ShouldBeTrue();

        calls.Close(new TimeoutException());
    }

    private PendingRequest Open(TimeSpan timeout)
    {
        _calls.TryAdd(Request, timeout, out PendingRequest? call).ShouldBeTrue();
        return call;
    }

    private void Complete(uint number)
    {
        PendingRequest call = _calls.Remove(number).ShouldNotBeNull();
        call.Complete(Reply, exception: null);
    }
}
