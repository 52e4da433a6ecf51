using System.Collections.Concurrent;
using Pinyon.Messages;
using Pinyon.PubSub;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.PubSub;

public sealed class PubSubServiceTests : IAsyncDisposable
{
    private static readonly Member[] Members =
        [TestCluster.MemberNamed("a"), TestCluster.MemberNamed("b"), new("guest", "guest.test:7946")];

    private readonly TestCluster _cluster = new() { Groups = [new GroupOptions { Name = "any" }] };
    private readonly ConcurrentBag<string> _heard = [];

    public PubSubServiceTests() => Array.ForEach(Members, member => _cluster.Start(member.Name, Members));

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("a")]
    [InlineData("guest")]
    public async Task Each_subscriber_handles_a_message_from_any_member_once(string publisher)
    {
        Array.ForEach(Members, member => Listen(member.Name));

        await _cluster[publisher].Api.Channels.PublishAsync("news", new byte[] { 7 }, Token);

        _heard.Order().ShouldBe(["a 07", "b 07", "guest 07"]);
    }

    [Fact]
    public async Task Publishing_to_a_channel_without_subscribers_succeeds()
    {
        Listen("b").Dispose();
        Listen("guest", "weather");

        await PublishAsync();

        _heard.ShouldBeEmpty();
    }

    [Fact]
    public async Task A_publish_reaches_the_other_members_and_reports_the_unresponsive_one()
    {
        var heard = new TaskCompletionSource();
        _cluster["guest"].Api.Channels.Subscribe("news", _ => Task.FromResult(heard.TrySetResult()));
        _cluster.Transport.SetLink(Members[1], InProcessLinkState.Silent);

        Task publish = PublishAsync();
        await heard.Task;
        _cluster.Time.Advance(_cluster.RequestTimeout);

        (await Should.ThrowAsync<CacheException>(publish)).Message.ShouldStartWith("The operation failed on b");
    }

    [Fact]
    public async Task A_publish_skips_a_stopped_member_and_reaches_it_as_soon_as_it_returns()
    {
        Listen("b");
        _cluster.Transport.SetLink(Members[1], InProcessLinkState.Refused);
        await PublishAsync();
        _heard.ShouldBeEmpty();

        _cluster.Transport.SetLink(Members[1], InProcessLinkState.Up);
        await PublishAsync();

        _heard.ShouldBe(["b 00"]);
    }

    [Fact]
    public async Task A_publish_fails_as_busy_while_subscribers_are_at_the_concurrency_limit()
    {
        var done = new TaskCompletionSource();
        using var begun = new SemaphoreSlim(0);
        _cluster["b"].Api.Channels.Subscribe("news", _ =>
        {
            begun.Release();
            return done.Task;
        });
        Task[] waiting = [.. Enumerable.Range(0, PubSubService.MaxConcurrentMessages).Select(_ => PublishAsync())];
        for (int i = 0; i < waiting.Length; i++) await begun.WaitAsync(Token);

        (await Should.ThrowAsync<CacheException>(PublishAsync())).Failure.ShouldBe(CacheFailure.Busy);

        waiting.ShouldAllBe(publish => !publish.IsCompleted);
        done.SetResult();
        await Task.WhenAll(waiting);
        await PublishAsync();
    }

    [Fact]
    public async Task Both_sender_and_receiver_reject_an_oversized_message()
    {
        Listen("b");

        var fault = await Should.ThrowAsync<CacheException>(PublishAsync(PubSubService.MaxMessageBytes));
        PeerResult answer = await ((PubSubService)_cluster["b"].Api.Channels).ReceiveAsync(
            new PeerItem("news", new byte[PubSubService.MaxMessageBytes]));

        (fault.Failure, answer.Status).ShouldBe((CacheFailure.TooLarge, PeerStatus.TooLarge));
        _heard.ShouldBeEmpty();
    }

    [Fact]
    public async Task A_client_message_that_arrives_after_a_newer_one_is_dropped()
    {
        var receiver = (PubSubService)_cluster["b"].Api.Channels;
        var header = new PeerHeader(RingChecksum: 0, Clock: 2, IsRedirected: false, NotAfter: 0) { Sender = "a" };
        PeerItem[] items = [new("news") { Detail = new ChannelScope(SubscriptionKind.Channel) }];
        var newer = new PeerRequest(PeerOperation.Publish, "any", header, items);

        (await receiver.HandleAsync(newer))[0].Status.ShouldBe(PeerStatus.Ok);
        (await receiver.HandleAsync(newer with { Header = header with { Clock = 1 } }))[0].Status
            .ShouldBe(PeerStatus.NotFound);
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    private Task PublishAsync(int length = 1) =>
        _cluster["a"].Api.Channels.PublishAsync("news", new byte[length], Token);

    private IDisposable Listen(string member, string channel = "news") =>
        _cluster[member].Api.Channels.Subscribe(channel, async message =>
        {
            await Task.Yield();
            _heard.Add($"{member} {Convert.ToHexString(message.Span)}");
        });
}
