namespace Pinyon.Server.Tests.Configuration.Values;

public sealed class QuantityDurationTests
{
    [Theory]
    [InlineData("0s", 0)]
    [InlineData("500ms", 500)]
    [InlineData("3s", 3_000)]
    [InlineData("3S", 3_000)]
    [InlineData("2m", 120_000)]
    [InlineData("1h", 3_600_000)]
    [InlineData("00:01:00", 60_000)]
    [InlineData("1.00:00:00.5", 86_400_500)]
    public void A_number_with_a_time_unit_is_parsed_as_a_duration(string text, int milliseconds)
    {
        Quantity.TryParseDuration(text, out TimeSpan parsed).ShouldBeTrue();

        parsed.ShouldBe(TimeSpan.FromMilliseconds(milliseconds));
    }

    [Theory]
    [InlineData("")]
    [InlineData("3")]
    [InlineData("s")]
    [InlineData("-3s")]
    [InlineData("1,5s")]
    [InlineData("1.2.3s")]
    [InlineData("1m30")]
    [InlineData("1m30m")]
    [InlineData("30s1m")]
    [InlineData("1 000s")]
    [InlineData("3mo")]
    [InlineData("1M")]
    [InlineData("1M 2s")]
    [InlineData("00:60:00")]
    [InlineData("24:00:00")]
    [InlineData("48:00:00.5")]
    [InlineData("1:30")]
    [InlineData("1.02:30")]
    [InlineData("0:1:00:00")]
    [InlineData("10675199d3h")]
    [InlineData("99999999999999999999999999999999ms")]
    [InlineData("2147483647h")]
    [InlineData("300000000h")]
    public void Text_that_is_not_a_valid_duration_is_refused(string text) =>
        Quantity.TryParseDuration(text, out _).ShouldBeFalse();

    [Fact]
    public void Every_duration_is_parsed_from_its_parts_and_from_its_formatted_text()
    {
        var random = new Random(1);
        for (int i = 0; i < 1_000; i++)
        {
            var time = TimeSpan.FromMilliseconds(random.NextInt64(1L << random.Next(1, 49)));
            string parts = $"{time.Days}d{time.Hours}h {time.Minutes}m{time.Seconds}.{time.Milliseconds:000}s";
            foreach (string text in (string[])[parts, Quantity.FormatDuration(time)])
            {
                (Quantity.TryParseDuration(text, out TimeSpan parsed), parsed).ShouldBe((true, time), text);
            }
        }
    }
}
