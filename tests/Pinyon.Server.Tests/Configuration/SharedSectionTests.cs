using System.Text;
using Microsoft.Extensions.Configuration;
using Pinyon.AspNetCore.Configuration;

namespace Pinyon.Server.Tests.Configuration;

/// <summary>The server and an application get the same options from the same JSON and environment variables.</summary>
public sealed class SharedSectionTests
{
    private const string Json = """
        {"Pinyon": {
          "Name": "0",
          "Members": {"0": "127.0.0.1:1", "1": "127.0.0.1:2"},
          "PeerEndpoint": "1",
          "MemoryBytes": "64MB",
          "RequestTimeout": "00:00:05",
          "MigrationTimeout": "2m",
          "Groups": {"default": {}, "users": {"TimeToLive": "60s", "TimeToIdle": "00:00:30", "EnableNearCache": false}}
        }}
        """;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_server_and_the_library_both_bind_every_kind_of_JSON_value(bool inServer)
    {
        PinyonOptions options = Read(inServer);

        options.Members.ShouldBe([new Member("0", "127.0.0.1:1"), new Member("1", "127.0.0.1:2")]);
        $"{options.PeerEndpoint}".ShouldBe("127.0.0.1:1");
        options.MemoryBytes.ShouldBe(64 << 20);
        (options.RequestTimeout.TotalSeconds, options.MigrationTimeout.TotalSeconds).ShouldBe((5, 120));
        options.Groups.Select(group => group.Name).ShouldBe(["default", "users"]);
        options.Groups[1].ShouldBeEquivalentTo(new GroupOptions
        {
            Name = "users",
            TimeToLive = TimeSpan.FromMinutes(1),
            TimeToIdle = TimeSpan.FromSeconds(30),
            EnableNearCache = false,
        });
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Environment_variables_override_individual_JSON_keys(bool inServer)
    {
        PinyonOptions options =
            Read(inServer, ("PINYON__MEMORY_BYTES", "32MB"), ("PINYON__GROUPS__users__TIME_TO_LIVE", "5s"));

        GroupOptions users = options.Groups.Single(group => group.Name is "users");
        options.MemoryBytes.ShouldBe(32 << 20);
        (users.TimeToLive, users.TimeToIdle).ShouldBe((TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(30)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_group_list_in_an_environment_variable_replaces_the_JSON_groups(bool inServer) =>
        Read(inServer, ("PINYON__GROUPS", "default;replicas=1")).Groups.ShouldHaveSingleItem().ReplicaCount.ShouldBe(1);

    [Fact]
    public void The_server_binds_variables_for_nested_keys_and_array_items()
    {
        using TestMachine scene = new TestMachine().WithVariable("Pinyon__Seeds__0", "localhost:1")
            .WithVariable("PINYON__SEEDS__1", "localhost:2");

        scene.OptionsOf().Node.Seeds.Select(seed => seed.Port).ShouldBe([1, 2], ignoreOrder: true);
        ClusterPlan.Of(new TestMachine().WithVariable("PINYON__ETCD__ENDPOINTS", "a:1").OptionsOf().Node).Kind
            .ShouldBe(ClusterKind.Etcd);
    }

    [Theory]
    [InlineData("PINYON__JOIN", "is not a setting; did you mean PINYON__SEEDS (--join)?")]
    [InlineData("PINYON__ETCD", "takes nested keys, not a single value; the keys are Endpoints, ")]
    public void The_error_for_a_variable_named_after_a_flag_suggests_the_correct_name(string variable, string error) =>
        new TestMachine().WithVariable(variable, "a:1").ErrorsOf().ShouldHaveSingleItem()
            .ShouldStartWith($"The environment variable {variable} {error}");

    private static PinyonOptions Read(bool inServer, params (string Name, string Value)[] variables)
    {
        if (inServer)
        {
            using TestMachine scene = new TestMachine().WithFile("appsettings.json", Json);
            foreach ((string name, string value) in variables) scene.WithVariable(name, value);
            return scene.OptionsOf().Node;
        }

        using var json = new MemoryStream(Encoding.UTF8.GetBytes(Json));
        IConfiguration configuration = new ConfigurationBuilder()
            .AddJsonStream(json)
            .AddInMemoryCollection(variables.Select(variable => KeyValuePair.Create(
                variable.Name.Replace("__", ":", StringComparison.Ordinal), (string?)variable.Value)))
            .Build();
        var options = new PinyonOptions();
        PinyonOptionsBinder.Bind(configuration.GetSection("Pinyon"), options);
        PinyonOptionsValidator.FindErrors(options).ShouldBeEmpty();
        return options;
    }
}
