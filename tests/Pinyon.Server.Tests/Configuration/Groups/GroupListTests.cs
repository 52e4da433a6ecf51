using System.Collections.Immutable;
using Pinyon.Server.Configuration.Groups;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Tests.Configuration.Groups;

public sealed class GroupListTests
{
    [Fact]
    public void Parse_GroupsOfEachKind_ReadsThemAll()
    {
        string directory = AppContext.BaseDirectory;
        Parsed<ImmutableArray<GroupSetting>> parsed = GroupList.Parse(
            "users=https://origin.example/users/{key}?full=1;ttl=60s;refresh-after=30s;eviction=s3-fifo, "
            + $"docs=file:{directory}, sessions;time-to-idle=30m;share=0.5;near-cache=off;replicas=2;wait-for-replicas=off");

        parsed.Problems.ShouldBeEmpty();
        parsed.Value.Select(group => group.Options.Name).ShouldBe(["users", "docs", "sessions"]);
        parsed.Value[0].Options.TimeToLive.ShouldBe(TimeSpan.FromSeconds(60));
        parsed.Value[0].Options.RefreshAfter.ShouldBe(TimeSpan.FromSeconds(30));
        parsed.Value[0].Options.Eviction.ShouldBe(EvictionPolicyKind.S3Fifo);
        parsed.Value[0].Origin!.GetUrl("Ann/B")!.OriginalString
            .ShouldBe("https://origin.example/users/Ann%2FB?full=1");
        parsed.Value[1].Directory.ShouldBe(directory);
        parsed.Value[2].Options.TimeToIdle.ShouldBe(TimeSpan.FromMinutes(30));
        parsed.Value[2].Options.CapacityShare.ShouldBe(0.5);
        parsed.Value.Select(group => group.Options.ReplicaCount).ShouldBe([0, 0, 2]);
        parsed.Value.Select(group => group.Options.EnableNearCache).ShouldBe([true, true, false]);
        parsed.Value.Select(group => group.Options.WaitForReplicas).ShouldBe([true, true, false]);
    }

    [Theory]
    [InlineData("", $"takes groups of the form {GroupList.Form}, not ''", "")]
    [InlineData("a,", $"takes groups of the form {GroupList.Form}, not ''", "")]
    [InlineData("a=ftp://h/", $"from takes {GroupOrigin.Form}, not 'ftp://h/'")]
    [InlineData("a=file:/no/such/place", "from names file:/no/such/place, a directory that does not exist")]
    [InlineData("a;ttl=7", $"ttl takes {Quantity.DurationForm}, not '7'")]
    [InlineData("a;ttl", $"ttl takes {Quantity.DurationForm}, and was given nothing")]
    [InlineData("a;evicton=lru", "has no word evicton; did you mean eviction?")]
    [InlineData("a;eviction=best", "eviction takes one of w-tinylfu, lru, midpoint-lru, s3-fifo, not 'best'")]
    [InlineData("a;near-cache=maybe", "near-cache takes on or off, not 'maybe'")]
    [InlineData("a;refresh-after=1s", "refresh-after needs a loader")]
    [InlineData("a;replicas=4", "replicas must be 0 to 3, and is 4")]
    [InlineData("a;ttl=1s;ttl=2s", "is given ttl more than once")]
    [InlineData("a;TTL=1s;time-to-idle=3s;ttl=1s;ttl=1s", "is given ttl more than once")]
    [InlineData("a;ttl=300000000h", $"ttl takes {Quantity.DurationForm}, not '300000000h'")]
    [InlineData("a;max-value-size=4GB", "max-value-size must be from 1B to 64MB, the largest value, not 4GB")]
    [InlineData("a;max-value-size=0B", "max-value-size must be from 1B to 64MB, the largest value, not 0B")]
    [InlineData("a;max-concurrent-loads=2000000000", "max-concurrent-loads must be 1 to 10000, and is 2000000000")]
    [InlineData("a;share=0", "share must be more than zero, and is 0")]
    [InlineData("a;midpoint-old-percent=4", "midpoint-old-percent must be 5 to 95, and is 4")]
    [InlineData("a;midpoint-old-time=25h", "midpoint-old-time must be zero to a day, and is 25h")]
    [InlineData("a;query=SELECT @key", "query needs a database in from")]
    [InlineData("a;connection-env=PATH", "connection-env needs from=postgres or mysql")]
    [InlineData(
        "a=sqlite:db;query='@key'", "query needs @key without quotes, as in SELECT v FROM t WHERE k = @key",
        Traits = ["Tier", "integration"])]   // loads the SQLite library of the system
    [InlineData("a=mysql;query=@key;connection-file=none", "connection-file names 'none', which does not exist")]
    [InlineData("{\"a\": ", "is not JSON: the mistake is in line 1", "")]
    public void Parse_OneMistake_IsTold(string text, string problem, string group = "(group 'a') ") =>
        GroupList.Parse(text).Problems.ShouldBe([group + problem]);

    [Fact]
    public void Parse_ManyMistakes_TellsEach() =>
        GroupList.Parse("a;ttl=x;share=y,b=z").Problems.Length.ShouldBe(3);
}
