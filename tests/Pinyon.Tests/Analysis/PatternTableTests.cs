using System.Text;
using Pinyon.Analysis;
using Pinyon.Configuration;

namespace Pinyon.Tests.Analysis;

public sealed class PatternTableTests
{
    private readonly Random _random = new(1);
    private PatternTable _table = new(new ConfiguredPatterns([]));

    [Theory]
    [InlineData("product:42", "product:*")]
    [InlineData("product:blue-shoes", "product:*")]
    [InlineData("user:42:cart", "user:*:cart")]
    [InlineData("session:3fa85f64-abcd-4562-b3fc-2c963f66afa6", "session:*")]
    [InlineData("/api/v2/orders/7?page=2", "/api/v2/orders/*?page=*")]
    [InlineData("celery-task-3fa85f64-abcd-4562", "celery-task-*")]
    [InlineData(":1:user_5", ":*:user_*")]
    [InlineData("laravel_cache:user.5", "laravel_cache:user.*")]
    [InlineData("user_5:cart", "user_*:cart")]
    [InlineData("oauth2:5", "oauth2:*")]
    [InlineData("MyCompany.Shop.Catalog.ProductService:5", "MyCompany.Shop.Catalog.ProductService:*")]
    [InlineData("key42", "key*")]
    [InlineData("GET\u001eHTTP\u001e17", "GET?HTTP?*")]
    [InlineData("a:b:c:d:e:f:g:h:i", "a:b:c:d:e:f:g:*")]
    [InlineData("homepage", "*")]
    [InlineData("17:18", "*")]
    [InlineData("42", "*")]
    [InlineData("", "*")]
    public void A_derived_pattern_matches_its_key_and_maps_to_itself(string key, string pattern)
    {
        Count(key).Pattern.ShouldBe(pattern);
        Count(pattern).Pattern.ShouldBe(pattern);
        KeyPattern.Glob(pattern).Matches(Encoding.UTF8.GetBytes(key)).ShouldBeTrue();
    }

    [Fact]
    public void Key_segments_with_varying_words_become_wildcards_that_other_tables_adopt()
    {
        for (int i = 0; i < 200; i++) Count($"user:{CreateWord()}:cart:{i}");
        PatternTable learned = _table;
        _table = new(new ConfiguredPatterns([]));
        Count("user:alice:cart:1");

        _table.Add(learned.Rows, learned.VariablePrefixes);

        _table.Rows.Select(row => (row.Pattern, row.Hits)).ShouldBe([("user:*:cart:*", 201)]);
    }

    [Fact]
    public void The_first_matching_configured_pattern_wins_and_is_never_trimmed()
    {
        _table = new(new ConfiguredPatterns(["*:eur", "price:*"]));
        Array.ForEach(["price:1:eur", "price:1:usd", "other:1"], key => Count(key));

        _table.Trim(0);

        _table.Rows.Select(row => row.Pattern).ShouldBe(["*:eur", "price:*", "*"], ignoreOrder: true);
    }

    [Fact]
    public void A_flood_of_patterns_neither_overflows_the_table_nor_hides_a_frequent_one()
    {
        for (int i = 1; i <= 10_000; i++)
        {
            byte[] binary = new byte[_random.Next(400)];
            _random.NextBytes(binary);
            _table.GetRow(binary)[Tally.Hits]++;
            Count($"{CreateWord()}:{i}");
            if (i > 5_000) Count($"product:{i}");
            if (i % 100 == 0) _table.TrimIfFull();
            _table.Rows.Count.ShouldBeLessThanOrEqualTo(PatternTable.MaxRows + 1);
        }

        _table.Sum().Hits.ShouldBe(25_000);
        Count("product:1").Hits.ShouldBeGreaterThan(4_900);
    }

    [Fact]
    public void KeysAreShownEscapedAndShortened()
    {
        KeyFormatter.Format([.. "é\u001b"u8, 0xff]).ShouldBe(@"é\x1b\xff");
        KeyFormatter.Format(Encoding.ASCII.GetBytes(new string('k', 500))).ShouldMatch("^k{66}…[0-9a-f]{8}…k{48}$");
    }

    private string CreateWord() => _random.GetString("abcdefghijklmnopqrstuvwxyz", 8);

    private PatternRow Count(string key)
    {
        PatternRow row = _table.GetRow(Encoding.UTF8.GetBytes(key));
        row[Tally.Hits]++;
        return row;
    }
}
