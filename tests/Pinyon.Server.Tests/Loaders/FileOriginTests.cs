using Microsoft.Extensions.Time.Testing;
using Pinyon.Groups;
using Pinyon.Server.Configuration;
using Pinyon.Server.Tests.Configuration;
using Pinyon.Server.Tests.Configuration.Values;
using Pinyon.Values;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>Tests a group whose origin is a real directory, in which files and links change.</summary>
public sealed class FileOriginTests : IDisposable
{
    private const int Day = 86_400;

    private readonly DirectoryInfo _parent = Directory.CreateTempSubdirectory("pinyon-files-");
    private readonly InterruptingTime _time = new();

    public FileOriginTests() => Write("a", "old");

    private string Root => Path.Combine(_parent.FullName, "docs");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _parent.Delete(recursive: true);

    [Theory]
    [InlineData("", 60)]
    [InlineData(";time-to-idle=1h", 60)]
    [InlineData(";ttl=10m", 600)]
    [InlineData(";ttl=none", null)]
    [InlineData(";refresh-after=5m", null)]
    public async Task A_loaded_value_lives_for_a_minute_unless_the_group_says_otherwise(string options, int? seconds)
    {
        await using OriginNode node = Start(options);

        (await node.GetLifetimeAsync("a")).ShouldBe(seconds);
    }

    [Fact]
    public async Task The_default_lifetime_does_not_apply_to_written_values()
    {
        await using OriginNode node = Start();
        await node.Group.SetAsync("a", new CacheValue("written"u8.ToArray()), Cancellation);
        _time.Advance(TimeSpan.FromMinutes(2));

        (await node.GetAsync("a")).ShouldBe("written");
        (await node.GetLifetimeAsync("a")).ShouldBeNull();
    }

    [Fact]
    public void The_default_lifetime_is_not_among_the_settings_that_members_compare()
    {
        using var machine = new TestMachine();
        using var groups = new ServerGroups(machine.OptionsOf("--groups", $"a=file:{Root}"), _time);
        var plain = new GroupOptions { Name = "a", Loader = (_, _, _) => new(LoadResult.NotFound) };

        GroupOptions loaded = groups.All.Single(group => group.Name == "a");

        GroupSettings.Configurable.ShouldAllBe(setting => setting.Get(loaded) == setting.Get(plain));
    }

    [Fact]
    public void No_time_to_live_overrides_the_one_in_a_configuration_file()
    {
        using TestMachine machine = new TestMachine()
            .WithFile("cache.json", """{"Groups": {"g": {"From": "file:.", "TimeToLive": "5s"}}}""")
            .WithVariable("PINYON__GROUPS__g__TIME_TO_LIVE", "None");

        ServerOptions options = machine.OptionsOf("--config", Path.Combine(machine.Directory, "cache.json"));

        options.Groups.Single().Options.TimeToLive.ShouldBe(Timeout.InfiniteTimeSpan);
    }

    [Fact]
    public async Task A_changed_or_deleted_file_is_noticed_after_a_minute()
    {
        await using OriginNode node = Start();
        (await node.GetAsync("a")).ShouldBe("old");

        Write("a", "new", age: 0);
        (await node.GetAsync("a")).ShouldBe("old");
        _time.Advance(TimeSpan.FromSeconds(61));
        (await node.GetAsync("a")).ShouldBe("new");

        File.Delete(Path.Combine(Root, "a"));
        _time.Advance(TimeSpan.FromSeconds(61));
        (await node.GetAsync("a")).ShouldBe("NotFound");
    }

    [Fact]
    public async Task A_file_is_read_again_only_if_it_has_changed_or_was_replaced()
    {
        string? validator = (await LoadAsync(validator: null)).Validator;
        (await LoadAsync(validator)).Status.ShouldBe(LoadStatus.NotModified);

        // The new file has the same size and modification time. Only Linux reports an identity that tells them apart.
        Write("b", "new", age: OperatingSystem.IsLinux() ? Day : Day + 10);
        File.Move(Path.Combine(Root, "b"), Path.Combine(Root, "a"), overwrite: true);

        (await LoadAsync(validator)).Bytes.ToArray().ShouldBe("new"u8.ToArray());
    }

    [Theory]
    [InlineData("")]
    [InlineData(";ttl=none")]
    public async Task Half_of_a_file_that_is_being_written_is_not_cached(string options)
    {
        await using OriginNode node = Start(options);
        Write("a", "ha", age: 3);
        await node.GetAsync("a");

        Write("a", "half", age: 0);

        (await node.GetAsync("a")).ShouldBe("half");
    }

    [Theory]
    [InlineData(";ttl=none", 30, 3)]
    [InlineData(";ttl=1h", 300, 30)]
    [InlineData(";ttl=10s", 300, 10)]
    [InlineData(";ttl=1h", 600, 3600)]
    public async Task A_file_whose_writer_may_be_pausing_is_cached_for_a_tenth_of_its_age(
        string options, int age, int seconds)
    {
        await using OriginNode node = Start(options);
        Write("a", "ha", age);

        (await node.GetLifetimeAsync("a")).ShouldBe(seconds);
    }

    [Theory]
    [InlineData("", 300)]
    [InlineData(";ttl=1h", Day)]
    [InlineData(";ttl=none", 3600)]
    public async Task A_file_from_the_future_is_cached_for_a_second(string options, int secondsAhead)
    {
        await using OriginNode node = Start(options);
        Write("a", "ha", -secondsAhead);
        (await node.GetLifetimeAsync("a")).ShouldBe(1);

        Write("a", "half", -secondsAhead);
        _time.Advance(TimeSpan.FromSeconds(2));

        (await node.GetAsync("a")).ShouldBe("half");
    }

    [Fact]
    public async Task A_file_that_changes_while_it_is_read_is_read_again()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows refuses a writer while the loader reads.");

        // The loader asks for the time after it has opened the file. The writer also sets an old modification time.
        _time.Interruption = () => Write("a", "a longer text");

        (await LoadAsync(validator: null)).Bytes.ToArray().ShouldBe("a longer text"u8.ToArray());
    }

    [Fact]
    public async Task The_links_of_a_Kubernetes_ConfigMap_are_served_and_its_updates_are_noticed()
    {
        Write("..1/conf/app.json", "one");
        Write("..2/conf/app.json", "two", age: Day - 10);
        Link("..data", "..1");
        Link("conf", Path.Combine("..data", "conf"));
        Link("app.json", Path.Combine("..data", "conf", "app.json"));
        Link(Path.Combine("..1", "conf", "up"), Path.Combine("..", "..", "a"));
        Link("absolute", Path.Combine(Root, "a"));
        await using OriginNode node = Start();

        (await node.GetAsync("app.json")).ShouldBe("one");
        (await node.GetAsync("conf/app.json")).ShouldBe("one");
        (await node.GetAsync("conf/up")).ShouldBe("old");
        (await node.GetAsync("absolute")).ShouldBe("old");

        Directory.Delete(Path.Combine(Root, "..data"));
        Link("..data", "..2");
        _time.Advance(TimeSpan.FromSeconds(61));
        (await node.GetAsync("app.json")).ShouldBe("two");
    }

    [Fact]
    public async Task A_directory_that_is_itself_a_link_serves_the_links_inside_it()
    {
        Link("b", Path.Combine(Root, "a"));
        Link(Path.Combine("..", "current"), Root);
        await using var node = new OriginNode($"file:{Path.Combine(_parent.FullName, "current")}/", _time);

        (await node.GetAsync("b")).ShouldBe("old");
    }

    [Theory]
    [InlineData("relative")]
    [InlineData("chain")]
    [InlineData("sibling/secret")]
    [InlineData("up/docs/a")]
    [InlineData("through")]
    [InlineData("loop")]
    [InlineData("dangling")]
    public async Task A_link_that_leaves_the_directory_or_leads_nowhere_is_not_found(string key)
    {
        Write("../docs2/secret", "secret");
        Write("../secret", "secret");
        Write("secret", "a file that 'through' would name if its '..' were applied to the text");
        Link("relative", Path.Combine("..", "secret"));
        Link("chain", "relative");
        Link("sibling", Root + "2");
        Link("up", "..");
        Link("through", Path.Combine("sibling", "..", "secret"));
        Link("loop", "loop");
        Link("dangling", "nothing");
        await using OriginNode node = Start();

        (await node.GetAsync(key)).ShouldBe("NotFound");
    }

    [Fact]
    public async Task A_vanished_directory_is_an_error_that_allows_stale_values()
    {
        await using OriginNode node = Start(";ttl=1m;stale-if-error=1h");
        (await node.GetAsync("a")).ShouldBe("old");

        Directory.Delete(Root, recursive: true);
        _time.Advance(TimeSpan.FromSeconds(61));

        (await node.GetAsync("b")).ShouldBe("LoadFailed");
        (await node.GetAsync("a")).ShouldBe("old");
    }

    private OriginNode Start(string options = "") => new($"file:{Root};jitter=0{options}", _time);

    private async Task<LoadResult> LoadAsync(string? validator)
    {
        using var machine = new TestMachine();
        using var groups = new ServerGroups(machine.OptionsOf("--groups", $"g=file:{Root}"), _time);
        var context = new LoadContext("g", isRefresh: false) { Validator = validator };
        return await groups.All.Single(group => group.Name == "g").Loader!("a", context, Cancellation);
    }

    // Writes a file that was modified the given number of seconds ago.
    private void Write(string name, string text, int age = Day)
    {
        string path = Path.GetFullPath(Path.Combine(Root, name));
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
        File.SetLastWriteTimeUtc(path, _time.GetUtcNow().UtcDateTime.AddSeconds(-age));
    }

    private void Link(string name, string target) => SpecialFiles.MakeLink(Path.Combine(Root, name), target);

    /// <summary>A clock that runs an action once, when it is next read.</summary>
    private sealed class InterruptingTime() : FakeTimeProvider(new DateTimeOffset(2026, 3, 1, 12, 0, 0, TimeSpan.Zero))
    {
        public Action? Interruption { get; set; }

        public override DateTimeOffset GetUtcNow()
        {
            Action? interruption = Interruption;
            Interruption = null;
            interruption?.Invoke();
            return base.GetUtcNow();
        }
    }
}
