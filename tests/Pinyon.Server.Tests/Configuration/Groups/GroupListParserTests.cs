using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration;

namespace Pinyon.Server.Tests.Configuration.Groups;

public sealed class GroupListParserTests
{
    [Fact]
    public void A_list_with_every_kind_of_group_is_parsed_with_all_options()
    {
        string directory = AppContext.BaseDirectory;
        ServerOptions options = new TestMachine().OptionsOf(
            "--groups",
            "users=https://origin.example/users/{key}?full=1;ttl=60s;refresh-after=30s;eviction=midpoint-lru, "
            + $"docs=file:{directory}, "
            + "sessions;time-to-idle=30m;share=0.5;near-cache=off;replicas=2;wait-for-replicas=off;hash-tags=on");

        options.Groups.Select(group => group.Options.Name).ShouldBe(["users", "docs", "sessions"]);
        options.Groups[0].Options.TimeToLive.ShouldBe(TimeSpan.FromSeconds(60));
        options.Groups[0].Options.RefreshAfter.ShouldBe(TimeSpan.FromSeconds(30));
        options.Groups[0].Options.Eviction.ShouldBe(EvictionPolicyKind.MidpointLru);
        options.Groups[0].Origin!.GetUrl("Ann/B")!.OriginalString
            .ShouldBe("https://origin.example/users/Ann%2FB?full=1");
        options.Groups[1].Directory.ShouldBe(directory);
        options.Groups[2].Options.TimeToIdle.ShouldBe(TimeSpan.FromMinutes(30));
        options.Groups[2].Options.CapacityShare.ShouldBe(0.5);
        options.Groups.Select(group => group.Options.ReplicaCount).ShouldBe([0, 0, 2]);
        options.Groups.Select(group => group.Options.EnableNearCache).ShouldBe([true, true, false]);
        options.Groups.Select(group => group.Options.UseHashTags).ShouldBe([false, false, true]);
        options.Groups.Select(group => group.Options.WaitForReplicas).ShouldBe([true, true, false]);
    }

    [Theory]
    [InlineData("", $"takes groups of the form {GroupListParser.Form}, not ''", "")]
    [InlineData("a,", $"takes groups of the form {GroupListParser.Form}, not ''", "")]
    [InlineData("a;", $"takes groups of the form {GroupListParser.Form}, not 'a;'", "")]
    [InlineData("a;=x", $"takes groups of the form {GroupListParser.Form}, not 'a;=...'", "")]
    [InlineData("a;share=1e999", "share takes a number such as 0.5, not '1e999'")]
    [InlineData("a=ftp://h/", $"from takes {ConfiguredGroup.OriginForm}, not 'ftp://h/'")]
    [InlineData("a=file:/no/such/place", "from names file:/no/such/place, a directory that does not exist")]
    [InlineData(
        "a=http://h/?key={key}&fields=x,y",
        "has a comma in a URL's query; write it as %2C, or add a space if another group follows",
        "")]
    [InlineData("a;ttl=7", $"ttl takes {ValueParsers.LifetimeForm}, not '7'")]
    [InlineData("a;ttl", $"ttl takes {ValueParsers.LifetimeForm}, but is empty")]
    [InlineData("a;evicton=lru", "evicton is not a setting; did you mean eviction?")]
    [InlineData("a;eviction=best", "eviction takes one of w-tinylfu, lru, midpoint-lru, not 'best'")]
    [InlineData("a;near-cache=maybe", "near-cache takes on, off, true or false, not 'maybe'")]
    [InlineData("a;refresh-after=1s", "refresh-after needs a loader")]
    [InlineData("a;replicas=4", "replicas must be from 0 to 3, not 4")]
    [InlineData("a;ttl=1s;ttl=2s", "ttl is given more than once")]
    [InlineData("a;TTL=1s;time-to-idle=3s;ttl=1s;ttl=1s", "ttl is given more than once")]
    [InlineData("a;ttl=300000000h", $"ttl takes {ValueParsers.LifetimeForm}, not '300000000h'")]
    [InlineData("a;max-value-size=4GB", "max-value-size must be from 1B to 64MB, not 4GB")]
    [InlineData("a;max-value-size=0B", "max-value-size must be from 1B to 64MB, not 0B")]
    [InlineData("a;max-concurrent-loads=2000000000", "max-concurrent-loads must be from 1 to 10000, not 2000000000")]
    [InlineData("a;share=0", "share must be greater than zero, not 0")]
    [InlineData("a;eviction=midpoint-lru;midpoint-old-percent=4", "midpoint-old-percent must be from 5 to 95, not 4")]
    [InlineData("a;eviction=midpoint-lru;midpoint-old-time=25h", "midpoint-old-time must be from 0s to 24h, not 25h")]
    [InlineData("a;query=SELECT @key", "query needs a database as the origin")]
    [InlineData("a;connection-env=SHOP", "connection-env needs from=postgres or mysql")]
    [InlineData(
        "a=sqlite:db;query='@key'", "query needs @key without quotes, as in SELECT v FROM t WHERE k = @key",
        Traits = ["Tier", "integration"])]   // loads the SQLite library of the system
    [InlineData("a=mysql;query=@key;connection-file=none", "connection-file names 'none', which does not exist")]
    [InlineData("{\"a\": ", "is not valid JSON: the error is in line 1", "")]
    public void One_mistake_in_the_group_list_produces_one_error(
        string text, string problem, string group = "(group 'a') ") =>
        new TestMachine().WithVariable("SHOP", "Host=db").ErrorsOf("--groups", text)
            .ShouldBe([$"--groups {group}{problem}{(problem.EndsWith('?') ? "" : ".")}"]);

    [Fact]
    public void Every_mistake_in_the_group_list_gets_its_own_error() =>
        new TestMachine().ErrorsOf("--groups", "a;ttl=x;share=y,b=z").Length.ShouldBe(3);
}
