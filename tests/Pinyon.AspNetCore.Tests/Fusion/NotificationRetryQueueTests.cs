using Microsoft.Extensions.Time.Testing;
using Pinyon.FusionCache;
using ZiggyCreatures.Caching.Fusion.Backplane;

namespace Pinyon.AspNetCore.Tests.Fusion;

public sealed class NotificationRetryQueueTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly List<string> _sent = [];
    private readonly NotificationRetryQueue _sets;
    private CacheFailure? _failure;

    public NotificationRetryQueueTests() => _sets = new(SendAsync, message => SendAsync(message, default), _time);

    [Fact]
    public async Task Failed_notifications_are_retried_until_delivered_or_superseded()
    {
        await FailAsync("replaced", 1);
        await FailAsync("replaced", 3);
        await FailAsync("replaced", 2);
        await FailAsync("overtaken", 1);
        await FailAsync("long", 1, CacheFailure.TooLarge);
        await FailAsync("plain", 1);
        _sets.DropOlder(BackplaneMessage.CreateForEntryRemove("another", "overtaken", 2));
        _time.Advance(TimeSpan.FromSeconds(3));

        Heal().Order().ShouldBe(["plain 1", "replaced 3"]);
        Heal().ShouldBeEmpty();
    }

    [Fact]
    public async Task Notifications_beyond_the_byte_limit_are_not_retried()
    {
        for (int round = 0; round < 2; round++)
        {
            for (char key = 'a'; key < 'f'; key++)
            {
                await FailAsync(new string(key, NotificationRetryQueue.MaxBytes / 7), 1);
            }

            Heal().Count.ShouldBe(3);
        }
    }

    [Fact]
    public async Task Every_notification_is_retried_while_one_member_stays_unreachable()
    {
        for (int key = 0; key < 250; key++) await FailAsync($"{key}", 1);
        _sent.Clear();

        _time.Advance(TimeSpan.FromSeconds(3));

        _sent.Distinct().Count().ShouldBe(250);
    }

    public void Dispose() => _sets.Dispose();

    private async Task SendAsync(BackplaneMessage message, CancellationToken token)
    {
        _sent.Add($"{message.CacheKey} {message.Timestamp}");
        if (_failure is { } failure) throw new CacheException(failure, "It is cut off.");
    }

    private async Task FailAsync(string key, long timestamp, CacheFailure failure = CacheFailure.TimedOut)
    {
        _failure = failure;
        var message = BackplaneMessage.CreateForEntrySet("this", key, timestamp);
        await Should.ThrowAsync<CacheException>(_sets.SendAsync(message, TestContext.Current.CancellationToken));
    }

    private List<string> Heal()
    {
        _failure = null;
        _sent.Clear();
        _time.Advance(TimeSpan.FromSeconds(1));
        return _sent;
    }
}
