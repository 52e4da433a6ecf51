using Microsoft.Extensions.Logging;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Diagnostics;

public sealed class RequestLogTests : IAsyncDisposable
{
    private static readonly byte[] Value = "secret"u8.ToArray();

    private readonly FakeLogCollector _log = new();
    private readonly TestCluster _cluster;
    private LogLevel _minLevel = LogLevel.Debug;

    public RequestLogTests()
    {
        var group = new GroupOptions { Name = "default", Loader = (_, _, _) => new(LoadResult.Found(Value)) };
        var loggers = LoggerFactory.Create(logging =>
            logging.AddProvider(new FakeLoggerProvider(_log)).AddFilter(level => level >= _minLevel));
        _cluster = new TestCluster { Groups = [group], LoggerFactory = loggers };
        Member[] members = [TestCluster.MemberNamed("a"), TestCluster.MemberNamed("b")];
        foreach (Member member in members) _cluster.Start(member.Name, members);
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private CacheGroup Group => _cluster["a"].GetGroup("default");

    private IEnumerable<string> Lines => _log.Texts.Where(text => text.Contains(" in group default"));

    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    public async Task Each_request_logs_its_owner_once_and_a_miss_logs_its_load(string owner)
    {
        CacheKey key = TestCluster.KeysOf(_cluster["a"], owner).First();

        await Group.GetAsync(key, Cancellation);
        await Group.GetAsync(key, Cancellation);
        await Group.SetAsync(key, new CacheValue(Value), Cancellation);
        await Group.RemoveManyAsync([key], Cancellation);

        string route = $"'{key}' in group default: slot {key.Slot}, owner {owner}.";
        Lines.ShouldBe(
        [
            $"Get {route}", $"Loading '{key}' in group default from the origin.",
            $"Get {route}", $"Set {route}", $"Delete {route}",
        ]);
    }

    [Fact]
    public async Task A_failover_names_the_fallback_node()
    {
        CacheKey key = TestCluster.KeysOf(_cluster["a"], "b").First();
        _cluster.Transport.SetLink(TestCluster.MemberNamed("b"), InProcessLinkState.Refused);

        await Group.GetIfPresentAsync(key, Cancellation);
        string first = Lines.Last();
        await Wait.UntilAsync(() =>
        {
            _cluster.Time.Advance(TimeSpan.FromSeconds(1));
            return _cluster["a"].View.IsServing(key.Slot);
        });
        await Group.GetIfPresentAsync(key, Cancellation);

        first.ShouldEndWith("failing over to a, because the owner is down.");
        Lines.Last().ShouldBe(first, "also after this node has taken over the slot");
    }

    [Fact]
    public async Task A_key_cannot_forge_a_line_or_control_the_terminal()
    {
        await Group.SetAsync("'\\\n\e[2J\u2028" + new string('x', 60_000), new CacheValue(Value), Cancellation);

        string line = Lines.ShouldHaveSingleItem();
        line.ShouldStartWith(@"Set '\x27\x5c\x0a\x1b[2J\xe2\x80\xa8xxx");
        line.Length.ShouldBeLessThan(250);
    }

    [Theory]
    [InlineData(LogLevel.Information, 0)]
    [InlineData(LogLevel.Debug, 1)]
    public async Task A_running_node_follows_changes_of_the_log_level(LogLevel level, int lineCount)
    {
        foreach (LogLevel each in new[] { LogLevel.Warning, level })
        {
            _minLevel = each;
            _cluster.Time.Advance(TimeSpan.FromSeconds(1));
        }

        await Group.GetIfPresentAsync("key", Cancellation);

        Lines.Count().ShouldBe(lineCount);
    }

    public async ValueTask DisposeAsync() => await _cluster.DisposeAsync();
}
