using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration;

namespace Pinyon.Server.Tests.Configuration.Groups;

public sealed class GroupConfigurationTests
{
    [Fact]
    public void The_option_table_covers_every_group_option_except_the_name_and_loaders() =>
        typeof(GroupOptions).GetProperties().Select(option => option.Name)
            .Except(GroupOptionTable.All.Select(option => option.Key))
            .ShouldBe(
            [
                nameof(GroupOptions.Name), nameof(GroupOptions.Loader), nameof(GroupOptions.BatchLoader),
                nameof(GroupOptions.MergeLoadsBy),
                nameof(GroupOptions.OriginVersion), nameof(GroupOptions.IgnoreDependencies),
                nameof(GroupOptions.LoaderHandlesQueryFilters),
            ]);

    [Fact]
    public void The_documented_group_defaults_equal_the_actual_defaults()
    {
        ConfiguredGroup plain = new TestMachine().OptionsOf("--groups", "a;eviction=midpoint-lru").Groups[0];
        foreach ((string key, string? value, _) in GroupOptionTable.All.Where(option => option.Default is not null))
        {
            string policy = key is "Eviction" ? "" : ";eviction=midpoint-lru";
            ConfiguredGroup group =
                new TestMachine().OptionsOf("--groups", $"a{policy};{GroupListParser.GetOptionName(key)}={value}")
                    .Groups[0];

            group.Options.ShouldBeEquivalentTo(key is "Eviction" ? new GroupOptions { Name = "a" } : plain.Options);
            (group.CheckKey, group.MaxValueBytes).ShouldBe((plain.CheckKey, plain.MaxValueBytes));
        }
    }

    [Theory]
    [InlineData("c.json", "\uFEFF{\"Groups\": #}", "--config", "c.json")]
    [InlineData("appsettings.json", """{"pinyon": {"groups": #}, "Groups": {"of": "another program"}}""")]
    public void Groups_written_as_JSON_objects_equal_groups_in_the_list_syntax(
        string file, string frame, params string[] flags)
    {
        using TestMachine scene = new TestMachine().WithFile(file, frame.Replace("#", """
            { "z:1": {"TimeToLive": "1m", "MaxEntries": 7, "enable-near-cache": false,
                      "near_cache_min_reads_per_second": 2.5, "TimeToIdle": null,}, // a comment
              "a": {} }
            """, StringComparison.Ordinal));
        GroupOptions[] groups = [.. scene.OptionsOf(flags).Groups.Select(group => group.Options)];

        const string List = "z:1;ttl=1m;max-entries=7;near-cache=off;near-cache-min-reads=2.5,a";
        groups.ShouldBeEquivalentTo(
            new TestMachine().OptionsOf("--groups", List).Groups.Select(group => group.Options).ToArray());
        (groups[0].MaxEntries, groups[0].NearCacheMinReadsPerSecond).ShouldBe((7, 2.5));
    }

    [Fact]
    public void Every_mistake_in_the_groups_of_a_config_file_is_reported()
    {
        using TestMachine scene = new TestMachine().WithFile("c.json", """
            {"Groups": {
              "a": {"MaxEntrys": 1, "Ttl": "1s", "TimeToIdle": [1], "ReplicaCount": 9, "MidpointOldTime": "1s"},
              "b": "file:.",
              "c": {"From": "postgres"}}}
            """);
        string[] errors =
        [
            "a:TimeToIdle in c.json takes a single value, not an object or an array.",
            "a:MaxEntrys in c.json is not a setting; did you mean MaxEntries?",
            "a:Ttl in c.json is not a setting; did you mean TimeToLive?",
            "b in c.json takes nested keys, not a single value; the keys are From, KeyTemplate, ",
            "c in c.json needs exactly one of connection, connection-file and connection-env.",
            "c in c.json needs a query.",
            "a:MidpointOldTime in c.json needs eviction=midpoint-lru.",
            "a:ReplicaCount in c.json must be from 0 to 3, not 9.",
        ];

        string[] actual = scene.ErrorsOf("--config", "c.json");

        actual.Length.ShouldBe(errors.Length);
        foreach ((string error, string expected) in actual.Zip(errors))
        {
            error.ShouldStartWith($"The key Groups:{expected}");
        }
    }

    [Theory]
    [InlineData("a=postgres;connection=Host=h;Password='x;secret'")]
    [InlineData("a=postgres://jay:x;secret@h/db")]
    [InlineData("a=http://jay:secret@h/{key}")]
    [InlineData("""{"a": {"From": "mysql://jay:secret@h"}}""")]
    [InlineData("""{"a": {"From": "mysql", "Query": "@key", "Connection": "Password=x;secret=1"}}""")]
    [InlineData("""{"a": {"From": "mysql", "Query": "@key", "Connection": "Port=1 Password=secret"}}""")]
    [InlineData("""{"a": {"From": "postgres", "Query": "@key", "Connection": "postgres://jay:secret@h?a=b"}}""")]
    [InlineData("""{"a": {"From": "postgres", "Query": "@key", "ConnectionFile": "Password=secret"}}""")]
    [InlineData("""{"a": {"From": "postgres", "Query": "@key", "ConnectionEnv": "Password=secret"}}""")]
    public void The_error_for_a_mistake_near_a_password_does_not_reveal_the_password(string groups) =>
        new TestMachine().ErrorsOf("--groups", groups).ShouldHaveSingleItem().ShouldNotContain("secret");

    [Fact]
    public void A_SQL_group_reserves_file_descriptors_by_lowering_the_connection_limit()
    {
        using var scene = new TestMachine { MaxDescriptors = 4096 };
        const string Groups = """{"a": {"From": "mysql", "Query": "SELECT @key", "Connection": "Password=secret"}}""";

        ServerOptions options = scene.OptionsOf("--groups", Groups);

        options.MaxConnections.ShouldBe(scene.OptionsOf().MaxConnections - (3 * 16));

        // The generated ToString of a record would print the password.
        object[] settings = [options.Groups[0], .. options.Groups[0].Secrets];
        string.Concat(settings).ShouldNotContain("=secret");
    }

    [Fact]
    public void A_group_named_like_db1_uses_hash_tags_but_a_group_mapped_to_a_database_does_not() =>
        new TestMachine().OptionsOf("--groups", "db1;replicas=1,users;db=2").Node.Groups
            .Select(group => $"{group.Name} {group.UseHashTags} {group.RedisDatabase}")
            .ShouldBe(["default False ", "db1 True ", "users False 2"]);

    [Fact]
    public void The_placement_flag_applies_to_groups_without_their_own_placement() =>
        new TestMachine().OptionsOf("--placement", "single-owner", "--groups", "a;placement=sharded,b").Node.Groups
            .Select(group => group.Placement)
            .ShouldBe([GroupPlacement.SingleOwner, GroupPlacement.Sharded, GroupPlacement.SingleOwner]);

    [Fact]
    public void The_eviction_scope_flag_applies_to_groups_without_their_own_scope() =>
        new TestMachine().OptionsOf("--eviction-scope", "none", "--groups", "a;eviction-scope=volatile,b").Node.Groups
            .Select(group => group.EvictionScope)
            .ShouldBe([EvictionScope.None, EvictionScope.Volatile, EvictionScope.None]);

    [Fact]
    public void The_eviction_flags_apply_to_groups_without_their_own_policy()
    {
        ServerOptions options = new TestMachine().OptionsOf(
            "--eviction", "midpoint-lru", "--midpoint-old-percent", "50%", "--midpoint-old-time", "0s", "--demo",
            "--groups", "a;eviction=w-tinylfu,b;midpoint-old-percent=37;midpoint-old-time=2s");
        using var groups = new ServerGroups(options, TimeProvider.System);

        groups.All.Where(group => group.Eviction == EvictionPolicyKind.MidpointLru)
            .Select(group => (group.Name, group.MidpointOldPercent, group.MidpointOldTime.Seconds))
            .ShouldBe([("default", 50, 0), ("b", 37, 2), ("scores", 50, 0)]);
    }

    [Theory]
    [InlineData("--midpoint-old-time 2s", "--midpoint-old-time needs --eviction midpoint-lru.")]
    [InlineData("--eviction midpoint-lru --midpoint-old-percent 96",
        "--midpoint-old-percent must be from 5 to 95, not 96.")]
    [InlineData("--eviction x --midpoint-old-percent 9",
        "--eviction takes one of w-tinylfu, lru, midpoint-lru, not 'x'.")]
    public void An_invalid_eviction_policy_setting_produces_one_error(string line, string sentence) =>
        new TestMachine().ErrorsOf(line.Split(' ')).ShouldBe([sentence]);

    [Fact]
    public void The_check_flag_ignores_ports_and_memory_that_are_currently_in_use()
    {
        using var scene = new TestMachine { Probe = _ => "is taken" };

        scene.ErrorsOf("--memory", "6GB").Length.ShouldBe(3);
        scene.ErrorsOf("--memory", "6GB", "--check").ShouldBeEmpty();
        scene.ErrorsOf("--memory", "9GB", "--check").ShouldHaveSingleItem();
    }
}
