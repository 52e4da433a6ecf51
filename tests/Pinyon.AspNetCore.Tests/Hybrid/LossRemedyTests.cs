using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests that the error for a value without an equal copy names only the remedy for its loss.</summary>
public sealed class LossRemedyTests
{
    private static readonly Dictionary<string, Func<PinyonHybridCache, ValueTask>> Remedies = new()
    {
        ["[JsonIgnore]"] = Set(new Holder { Ignored = { Number = 1 } }),
        ["Make it public"] = Set(new Holder().WithSecret(1)),
        ["public setter"] = Set(new Holder { ReadOnly = { Number = 1 } }),
        ["contains the collection"] = Set(new Page { Total = 1 }),
        ["[JsonDerivedType]"] = Set<Part>(new LargePart()),
        ["specific type"] = Set<object[]>([1]),
        ["default comparer"] = Set(new HashSet<string>(StringComparer.OrdinalIgnoreCase)),
        ["JsonConverter"] = Set<string[]>(["\ud800"]),
    };

    public static TheoryData<string> RemedyNames => [.. Remedies.Keys];

    [Theory]
    [MemberData(nameof(RemedyNames))]
    public void The_error_names_one_remedy(string remedy) => Trio.Run(async trio =>
    {
        var error = await Assert.ThrowsAsync<NotSupportedException>(() => Remedies[remedy](trio.A).AsTask());

        Remedies.Keys.Where(error.Message.Contains).ShouldBe([remedy]);
    });

    private static Func<PinyonHybridCache, ValueTask> Set<T>(T value) => cache => cache.SetAsync(Trio.Key, value);

    internal class Part
    {
        public int Number { get; set; }
    }

    internal sealed class LargePart : Part;

    internal sealed class Page : List<int>
    {
        public int Total { get; set; }
    }

    internal sealed class Holder
    {
        [SuppressMessage("CodeQuality", "IDE0052", Justification = "The comparison of copies reads the field.")]
        private int _secret;

        [JsonIgnore]
        public Part Ignored { get; set; } = new();

        public Part ReadOnly { get; } = new();

        public Holder WithSecret(int secret)
        {
            _secret += secret;
            return this;
        }
    }
}
