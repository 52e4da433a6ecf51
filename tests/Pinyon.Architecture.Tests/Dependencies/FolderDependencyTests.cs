using Microsoft.CodeAnalysis.CSharp;

namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>Checks the code against the forbidden dependencies between the folders of a project.</summary>
public sealed class FolderDependencyTests
{
    private const string Store = "Pinyon.Store.EntryStore";

    // The store's layers, lowest first: memory pages, the entries in them, three structures that find entries, and the
    // types built on these.
    private static readonly string[] StoreLayers =
    [
        "Pinyon.Store.Pages.*", "Pinyon.Store.Entries.*", "Pinyon.Store.Index.*", "Pinyon.Store.Eviction.*",
        "Pinyon.Store.Expiration.*", "Pinyon.Store.Tracking.*", "Pinyon.Store.Budget.*", "Pinyon.Store.Removals.*",
        "Pinyon.Store.Shards.*",
    ];

    private static readonly FolderRule[] Rules =
    [
        // The storage engine: each folder may use only the folders that precede it in the list of layers.
        new("Pinyon.Store.Pages", [Store, .. StoreLayers[1..]]),
        new("Pinyon.Store.Entries", [Store, .. StoreLayers[2..]]),
        new("Pinyon.Store.Index", [Store, .. StoreLayers[3..]]),
        new("Pinyon.Store.Eviction", [Store, "Pinyon.Store.Index.*", .. StoreLayers[4..]]),
        new("Pinyon.Store.Expiration", [Store, "Pinyon.Store.Index.*", "Pinyon.Store.Eviction.*", .. StoreLayers[5..]]),
        new("Pinyon.Store.Tracking", [Store, .. StoreLayers[6..]]),
        new("Pinyon.Store.Budget", [Store, .. StoreLayers[7..]]),
        new("Pinyon.Store.Removals", [Store, .. StoreLayers[8..]]),
        new("Pinyon.Store.Shards", [Store]),

        // The server: a front end uses the served group, but no other front end and nothing behind the served group.
        new("Pinyon.Server.Http", ["Pinyon.Server.Resp.*", "Pinyon.Server.Admin.*", .. BehindGroup]),
        new("Pinyon.Server.Compatibility", ["Pinyon.Server.Resp.*", "Pinyon.Server.Admin.*", .. BehindGroup]),
        new("Pinyon.Server.Rest.Cluster", ["Pinyon.Server.Rest.Data.*", "Pinyon.Server.Admin.*", .. BehindGroup]),
        new("Pinyon.Server.Rest.Data", ["Pinyon.Server.Compatibility.*", "Pinyon.Server.Admin.*", .. BehindGroup]),
        new("Pinyon.Server.Shell", ["Pinyon.Server.Http.*", "Pinyon.Server.Admin.*", .. BehindGroup]),
        new("Pinyon.Server.Resp",
            ["Pinyon.Server.Http.*", "Pinyon.Server.Admin.*", .. BehindGroup],
            "Pinyon.PinyonNode", "Pinyon.Server.Http.Limits.ClientConnectionLimiter"),
        new("Pinyon.Server.Admin",
            ["Pinyon.Server.Http.*", "Pinyon.Server.Resp.*", .. BehindGroup],
            [.. SharedHttpTypes]),
        new("Pinyon.Server.Loaders",
            ["Pinyon.Server.Configuration.*", "Pinyon.Server.Http.*", "Pinyon.Server.Admin.*"]),
        new("Pinyon.Server.Configuration.Values", ["Pinyon.Server.Configuration"]),
        new("Pinyon.Server.Configuration", ["Pinyon.Server.Http.*", "Pinyon.Server.Resp.*", "Pinyon.Server.Admin.*"]),
    ];

    // The admin pages use the types that read HTTP requests and write responses, but no compatibility API.
    private static string[] SharedHttpTypes =>
    [
        "Pinyon.Server.Http.Requests.GroupKeyPathParser", "Pinyon.Server.Http.Responses.HttpResponses",
        "Pinyon.Server.Http.Requests.RequestError",
    ];

    private static string[] BehindGroup =>
        ["Pinyon.CacheGroup", "Pinyon.PinyonNode", "Pinyon.Placement.*", "Pinyon.Messages.*", "Pinyon.Loading.*"];

    [Fact]
    public void Every_product_folder_uses_only_its_allowed_dependencies() =>
        FindViolations([.. ProductUsages.InSource]).ShouldBeNone();

    [Fact]
    public void The_usage_reader_finds_that_Views_depends_on_Messages() =>
        ProductUsages.InSource
            .ShouldContain(usage => usage.From == "Pinyon.Views" && usage.Type == "Pinyon.Messages.PeerRequest");

    [Theory]
    [InlineData("Pinyon.Server.Http", "object M() => typeof(Messages.PeerLink);")]
    [InlineData("Pinyon.Server.Http", "string M() => nameof(Pinyon.Messages.PeerLink);")]
    [InlineData("Pinyon.Server.Http", "int M() => Messages.PeerLink.Limit;")]
    [InlineData("Pinyon.Server.Http", "List<Messages.PeerLink[]>? _field;")]
    [InlineData("Pinyon.Server.Http", "void M() { var ring = new CacheGroup().Ring; }")]
    [InlineData("Pinyon.Server.Http", "object M() => new CacheGroup().Ring;")]
    [InlineData("Pinyon.Server.Http", "int M() => new CacheGroup().Ring.Size;")]
    [InlineData("Pinyon.Server.Http", "void M(CacheGroup group) { }")]
    [InlineData("Pinyon.Server.Http.Limits", "void M(Messages.PeerLink link) { }")]
    [InlineData("Pinyon.Store.Eviction", "Pinyon.Store.EntryStore? _field;")]
    [InlineData("Pinyon.Store.Eviction", "Pinyon.Store.Shards.Shard? _field;")]
    [InlineData("Pinyon.Store.Pages", "Pinyon.Store.Entries.EntryLayout? _field;")]
    [InlineData("Pinyon.Server.Http", "Pinyon.CacheGroup? _field;")]
    [InlineData("Pinyon.Server.Resp", "Http.Endpoint? _field;")]
    [InlineData("Pinyon.Server.Configuration", "Http.Endpoint.Inner? _field;")]
    public void A_forbidden_dependency_is_reported_with_its_file_and_line(string folder, string member) =>
        FindViolations(Usages(folder, member))
            .ShouldContain(fault => fault.StartsWith("Offender.cs:2: ", StringComparison.Ordinal));

    [Theory]
    [InlineData("Pinyon.Server.Http", "Membership.Member? _field;")]
    [InlineData("Pinyon.Server.Http", "string M() => \"Pinyon.Messages.PeerLink\"; // Pinyon.Messages.PeerLink")]
    [InlineData("Pinyon.Store.Shards", "Entries.EntryLayout? _field;")]
    [InlineData("Pinyon.Server.Http", "ServedGroup? _field;")]
    public void An_allowed_dependency_is_not_reported(string folder, string member) =>
        FindViolations(Usages(folder, member)).ShouldBeNone();

    private static IEnumerable<string> FindViolations(Usage[] usages) =>
        Rules.SelectMany(rule => rule.FindViolations(usages)).Distinct(StringComparer.Ordinal);

    private static Usage[] Usages(string folder, string member)
    {
        SourceFile world = new("World.cs", """
            namespace Pinyon { class CacheGroup { public Placement.SlotTable Ring = new(); } }
            namespace Pinyon.Placement { class SlotTable { public int Size; } }
            namespace Pinyon.Messages { class PeerLink { public const int Limit = 1; } }
            namespace Pinyon.Membership { class Member; }
            namespace Pinyon.Store { class EntryStore; }
            namespace Pinyon.Store.Shards { class Shard; }
            namespace Pinyon.Store.Entries { class EntryLayout; }
            namespace Pinyon.Server { class ServedGroup; }
            namespace Pinyon.Server.Http { class Endpoint { public class Inner; } }
            """);
        SourceFile offender = new("Offender.cs", $"namespace {folder};\nclass Offender {{ {member} }}");
        CSharpCompilation compilation = ProductCode.Compile("Counterexample", [world, offender]);
        return [.. UsageReader.Read(compilation)];
    }
}
