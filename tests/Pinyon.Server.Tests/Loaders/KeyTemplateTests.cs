using System.Text;
using Pinyon.Server.Loaders;
using Pinyon.TestKit;

namespace Pinyon.Server.Tests.Loaders;

public sealed class KeyTemplateTests
{
    /// <summary>The fragments of random keys, most of which mean something in a URL.</summary>
    private static readonly byte[][] Fragments =
    [
        .. "a 7 x . .. / // \\ % %2e %2E %2f %252e %25 %5c %00 ? # & = ; @ : + { } é 松 \r\n \0 \t".Split(' ')
            .Select(Encoding.UTF8.GetBytes),
        [(byte)' '], [0xC0, 0xAE], [0xFF],
    ];

    [Theory]
    [InlineData("{id}/{w}x{h}", "7/20x10", "7|20|10")]
    [InlineData("{id}/{w}x{h}", "box/2x2x1", "box|2x2|1")]
    [InlineData("{id}/{w}x{h}", "7/20X10", null)]
    [InlineData("{id}/{w}x{h}", "7/20x10/", null)]
    [InlineData("{id}/{w}x{h}", "7/x10", null)]
    [InlineData("{id}/{w}x{h}", "a/7/20x10", null)]
    [InlineData("{+path}@{v}", "a/b\n@2", "a/b\n|2")]
    [InlineData("{site}:{+page}", "wiki:Category:Trees", "wiki|Category:Trees")]
    [InlineData("{a}:{b}:{+c}", "w:x:y:z", "w|x|y:z")]
    [InlineData("{+repo}:{+path}", "a/b:c/d:e", "a/b|c/d:e")]
    [InlineData("{a}:{+b}@{c}", "v:w:x@y@z", "v|w:x@y|z")]
    [InlineData("{name}-{version}/{+file}", "my-lib-1.0/a-b/c", "my-lib|1.0|a-b/c")]
    [InlineData("松.{a} (x)", "松.子 (x)", "子")]
    [InlineData("松.{a} (x)", "松-子 (x)", null)]
    [InlineData("user:{id}.", "user:7.\n", null)]
    public void A_key_is_split_into_its_parts_only_if_it_matches_exactly(string template, string key, string? parts)
    {
        ReadOnlyMemory<byte>[]? found = KeyTemplate.TryParse(template)!.Match(key);

        (found is null ? null : string.Join('|', found.Select(part => Encoding.UTF8.GetString(part.Span))))
            .ShouldBe(parts);
    }

    [Theory]
    [InlineData("plain")]
    [InlineData("{a}{b}")]
    [InlineData("{a}/{A}")]
    [InlineData("{id:int}")]
    [InlineData("{a}/{*rest}")]
    [InlineData("{a}/{b")]
    public void A_template_that_is_ambiguous_or_has_another_notation_is_refused(string text) =>
        KeyTemplate.TryParse(text).ShouldBeNull();

    [Fact]
    public void The_longest_key_is_refused_without_backtracking() =>
        KeyTemplate.TryParse("{a}x{b}x{c}x{d}x{e}y")!.Match(new string('x', CacheKey.MaxLength)).ShouldBeNull();

    [Theory]
    [InlineData("{+a}", "/base/{a}.json?v=1")]
    [InlineData("{+a}", "/base/{+a}")]
    [InlineData("{+a}", "/base/.{+a}./end")]
    [InlineData("{+a}", "/{+a}")]
    [InlineData("{a}|{+b}", "/base/{a}{+b}")]
    [InlineData("{a}|{+b}", "/base/{a}/end?b={+b}&v=1")]
    public void No_key_leaves_its_place_in_the_URL_however_often_the_path_is_decoded(string keys, string target)
    {
        var template = OriginUrlTemplate.TryParse($"http://h:1{target}", KeyTemplate.TryParse(keys))!;
        int accepted = 0;
        for (int seed = 0; seed < Tier.Size(1_000, 50_000); seed++)
        {
            var random = new Random(seed);
            byte[] a = CreatePart(random), b = CreatePart(random);
            byte[] key = keys.Contains('|') ? [.. a, (byte)'|', .. b] : a;
            if (template.GetUrl(new CacheKey(key)) is not { } url) continue;

            accepted++;
            string sent = url.PathAndQuery;
            string context = $"seed {seed}: {sent}";
            url.OriginalString.ShouldBe($"http://h:1{sent}", context);
            sent.ShouldMatch("^/(?!/)[A-Za-z0-9._~/%?&=-]*$", context);
            sent.Count("?&=".Contains).ShouldBe(target.Count("?&=".Contains), context);
            if (!target.Contains('+')) sent.Count('/').ShouldBe(target.Count('/'), context);

            // The origin gets the parts unchanged.
            string expected = target.Replace("+", "").Replace("{a}", Latin1(a)).Replace("{b}", Latin1(b));
            Decode(sent).ShouldBe(expected, context);
            for (string path = sent.Split('?')[0], before = ""; path != before; (before, path) = (path, Decode(path)))
            {
                path.Split('/', '\\').ShouldNotContain(segment => segment == "." || segment == "..", context);
            }
        }

        accepted.ShouldBeGreaterThan(500);
    }

    [Fact]
    public void A_key_splits_into_the_parts_that_it_was_joined_from_whatever_its_last_part_contains()
    {
        string[] separators = [":", "::", "-", ".", "@v", "/", "松"];
        string[] letters = ["a", "7", "é", " ", "%"];
        for (int seed = 0; seed < Tier.Size(30, 1_000); seed++)
        {
            var random = new Random(seed);
            string[] used = random.GetItems(separators, random.Next(1, 4));
            string text = string.Concat(used.Select((separator, i) => $"{{p{i}}}{separator}")) + "{+rest}";
            KeyTemplate template = KeyTemplate.TryParse(text)!;
            for (int round = 0; round < 50; round++)
            {
                string[] parts = [.. used.Select(_ => CreateText(letters)), CreateText([.. letters, .. separators])];
                string key = string.Concat(parts.Zip([.. used, ""], (part, separator) => part + separator));

                template.Match(key).ShouldNotBeNull().Select(part => Encoding.UTF8.GetString(part.Span))
                    .ShouldBe(parts, $"seed {seed}: {text} {key}");
            }

            string CreateText(string[] fragments) => string.Concat(random.GetItems(fragments, random.Next(1, 6)));
        }
    }

    private static byte[] CreatePart(Random random) =>
        [.. random.GetItems(Fragments, random.Next(1, 5)).SelectMany(fragment => fragment)];

    private static string Latin1(byte[] bytes) => Encoding.Latin1.GetString(bytes);

    // This decoder would turn a plus sign into a space.
    private static string Decode(string text) =>
        Latin1(System.Web.HttpUtility.UrlDecodeToBytes(Encoding.Latin1.GetBytes(text.Replace("+", "%2B")))!);
}
