using Microsoft.Extensions.Time.Testing;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests;

public sealed class GroupOptionsTests
{
    private static readonly GroupOptions Good = new()
    {
        Name = "g",
        Loader = (_, _, _) => ValueTask.FromResult(LoadResult.NotFound),
    };

    public static TheoryData<GroupOptions, string> Faults => new()
    {
        { Good.With(group => group.Name = ""), "Name must have 1 to 255 characters, and not only spaces." },
        {
            Good.With(group => group.Name = new string('g', 256)),
            "Name must have 1 to 255 characters, and not only spaces."
        },
        { Good.With(group => group.Name = "g\ud83d"), "Name has half of a surrogate pair, U+D83D, at position 1." },
        { Good.With(group => group.TimeToLive = TimeSpan.Zero), "TimeToLive must be greater than zero, " },
        { Good.With(group => group.JitterRatio = 0.2), "JitterRatio must be from 0 to 0.1, not 0.2." },
        { Good.With(group => group.JitterRatio = double.NaN), "JitterRatio must be from 0 to 0.1, not NaN." },
        { Good.With(group => group.TimeToIdle = TimeSpan.Zero), "TimeToIdle must be greater than zero, " },
        {
            Good.With(group => group.NotFoundTimeToLive = -TimeSpan.FromSeconds(1)),
            "NotFoundTimeToLive must be zero or more, "
        },
        {
            Good.With(group => group.LoadTimeout = TimeSpan.Zero),
            "LoadTimeout must be greater than zero and at most 24h, "
        },
        {
            Good.With(group => group.LoadTimeout = TimeSpan.MaxValue),
            "LoadTimeout must be greater than zero and at most 24h, "
        },
        { Good.With(group => group.MaxConcurrentLoads = 0), "MaxConcurrentLoads must be from 1 to 10000, not 0." },
        {
            Good.With(group => group.RefreshAfter = TimeSpan.Zero),
            "RefreshAfter must be greater than zero and less than the time to live, "
        },
        {
            Good.With(group =>
            {
                group.TimeToLive = TimeSpan.FromSeconds(5);
                group.RefreshAfter = TimeSpan.FromSeconds(5);
            }),
            "RefreshAfter must be greater than zero and less than the time to live, "
        },
        { Good.With(group =>
        {
            group.Loader = null;
            group.RefreshAfter = TimeSpan.FromSeconds(5);
        }), "RefreshAfter needs a loader." },
        { Good.With(group => group.StaleIfError = -TimeSpan.FromSeconds(1)), "StaleIfError must be zero or more, " },
        { Good.With(group => group.ReplicaCount = 4), "ReplicaCount must be from 0 to 3, not 4." },
        { Good.With(group => group.ReplicaCount = -1), "ReplicaCount must be from 0 to 3, not -1." },
        { Good.With(group => group.CapacityShare = 0), "CapacityShare must be greater than zero, not 0." },
        {
            Good.With(group => group.CapacityShare = double.PositiveInfinity),
            "CapacityShare must be greater than zero, "
        },
        {
            Good.With(group => group.Eviction = (EvictionPolicyKind)9),
            "Eviction must be a defined eviction policy, not 9."
        },
    };

    [Theory]
    [MemberData(nameof(Faults), DisableDiscoveryEnumeration = true)]
    public void Validate_returns_one_message_for_an_invalid_option(GroupOptions options, string sentence) =>
        options.Validate().ShouldHaveSingleItem().ShouldStartWith(sentence);

    [Fact]
    public void Validate_returns_no_errors_for_valid_options()
    {
        Good.Validate().ShouldBeEmpty();
        new GroupOptions { Name = "g" }.Validate().ShouldBeEmpty();
        Good.With(group => group.RefreshAfter = TimeSpan.FromSeconds(5)).Validate().ShouldBeEmpty();
    }

    [Fact]
    public void Node_validation_reports_every_error_in_the_groups()
    {
        PinyonNodeOptions options = Options(16 << 20, Good.With(group => group.StaleIfError = TimeSpan.MinValue), Good);

        options.Validate().ShouldBe(
        [
            "Groups names the group 'g' twice.",
            $"Group 'g': StaleIfError must be zero or more, not {TimeSpan.MinValue}.",
        ]);
        Options(16 << 20).Validate().ShouldBe(["Groups must contain at least one group."]);
    }

    [Fact]
    public void Node_validation_reports_every_null_option()
    {
        PinyonNodeOptions options = Options(16 << 20, Good, null!).With(node =>
        {
            node.Name = null!;
            node.TimeProvider = null!;
            node.LoggerFactory = null!;
        });

        options.Validate().Select(fault => fault.Split(' ')[0])
            .ShouldBe(["Name", "TimeProvider", "LoggerFactory", "Groups"]);
        options.With(node => node.Groups = null!).Validate()[^1].ShouldBe("Groups must not be null.");
        Should.Throw<ArgumentException>(() => new PinyonNode(options.With(node =>
        {
            node.Membership = null!;
            node.Transport = null!;
        })))
            .Message.ShouldContain("Transport must not be null.");
    }

    [Theory]
    [InlineData("")]
    [InlineData(" ")]
    [InlineData("a\ud83d")]
    [InlineData("a\ufffd")]
    public void Node_validation_rejects_an_invalid_member_name(string name) => ShouldRefuse(name);

    [Fact]
    public void Node_validation_rejects_a_name_that_is_too_long() => ShouldRefuse(new string('a', 256));

    [Fact]
    public void Node_validation_rejects_a_timeout_beyond_the_timer_limit()
    {
        foreach (TimeSpan time in (TimeSpan[])[TimeSpan.FromDays(60), TimeSpan.MaxValue])
        {
            string text = Quantity.FormatDuration(time);
            Options(16 << 20, Good).With(node => node.RequestTimeout = time).Validate().ShouldBe(
                [$"RequestTimeout must be greater than zero and at most 49 days, not {text}."]);
        }
    }

    [Fact]
    public async Task A_node_with_the_maximum_request_timeout_serves_requests()
    {
        await using TestCluster cluster = new() { RequestTimeout = TimeSpan.FromDays(49) };
        Member[] members = [TestCluster.MemberNamed("a"), TestCluster.MemberNamed("b")];
        PinyonNode node = cluster.Start("a", members, TimeProvider.System);
        cluster.Start("b", members, TimeProvider.System);
        CacheKey key = TestCluster.KeysOf(node, "b").First();

        await node.GetGroup("default").SetAsync(key, new CacheValue("nut"u8.ToArray()), Cancellation);

        (await node.GetGroup("default").GetIfPresentAsync(key, Cancellation)).ShouldNotBeNull();
    }

    [Fact]
    public void Node_validation_reports_the_minimum_memory_that_the_groups_require()
    {
        GroupOptions small = Good.With(group =>
        {
            group.Name = "small";
            group.CapacityShare = 1;
        });
        GroupOptions large = Good.With(group =>
        {
            group.Name = "large";
            group.CapacityShare = 15;
        });

        Options(1 << 20, small, large).Validate().ShouldBeEmpty();
        Options((1 << 20) - 1, small, large).Validate()
            .ShouldBe(["MemoryBytes must be at least 1MB for these groups, not 1023.9KB."]);
    }

    [Fact]
    public async Task A_node_divides_its_memory_among_groups_by_their_capacity_shares()
    {
        GroupOptions entriesOnly = Good.With(group => group.EnableNearCache = false);
        GroupOptions small = entriesOnly.With(group =>
        {
            group.Name = "small";
            group.CapacityShare = 1;
            group.Eviction = EvictionPolicyKind.Lru;
        });
        GroupOptions large = entriesOnly.With(group =>
        {
            group.Name = "large";
            group.CapacityShare = 3;
        });
        await using var node = new PinyonNode(Options(16 << 20, small, large));

        foreach (string name in (string[])["small", "large"])
        {
            for (int i = 0; i < 30_000; i++)
            {
                await node.GetGroup(name).SetAsync($"key-{i}", new CacheValue(new byte[1000]), Cancellation);
            }
        }

        node.GetGroup("small").Statistics.Store.Bytes.ShouldBeInRange(3 << 20, 4 << 20);
        node.GetGroup("large").Statistics.Store.Bytes.ShouldBeInRange(10 << 20, 12 << 20);
    }

    [Fact]
    public async Task Modifying_the_options_after_startup_does_not_affect_the_node()
    {
        GroupOptions group = Good.Clone();
        await using var node = new PinyonNode(Options(16 << 20, group));

        group.Loader = (_, _, _) => new(LoadResult.Found("nut"u8.ToArray()));

        (await node.GetGroup("g").GetAsync("pine", Cancellation)).ShouldBeNull();
    }

    private static void ShouldRefuse(string name) =>
        Options(16 << 20, Good).With(node => node.Name = name).Validate().ShouldBe([
            "Name must have 1 to 255 characters, not only spaces, and no unpaired surrogate or U+FFFD.",
        ]);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static PinyonNodeOptions Options(long memory, params GroupOptions[] groups)
    {
        var time = new FakeTimeProvider();
        return new PinyonNodeOptions
        {
            Name = "a",
            Membership = new StaticMembership([new Member("a", "a.test:7946")]),
            Transport = new InProcessTransport(time),
            MemoryBytes = memory,
            TimeProvider = time,
            Groups = groups,
        };
    }
}
