using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Logging;

namespace Pinyon.Server.Tests;

public sealed class TextLogFormatterTests
{
    [Theory]
    [InlineData("Pinyon.PinyonNode", LogLevel.Information, "07:08:09.010 Members: 3.\n")]
    [InlineData("Pinyon.PinyonNode", LogLevel.Warning, "07:08:09.010 warn: Members: 3.\n")]
    [InlineData("Microsoft.AspNetCore", LogLevel.Error, "07:08:09.010 fail: Microsoft.AspNetCore: Members: 3.\n")]
    public void A_log_line_has_a_compact_human_readable_format(string category, LogLevel level, string line) =>
        Write(category, level, "Members: 3.").ShouldBe(line);

    [Fact]
    public void A_message_with_an_exception_and_line_breaks_is_written_as_one_line()
    {
        string line = Write("Pinyon", LogLevel.Error, "It\nfailed.", new InvalidOperationException("No\r\nluck."));

        line.ShouldBe("07:08:09.010 fail: It failed. System.InvalidOperationException: No luck.\n");
    }

    [Fact]
    public void Control_characters_in_a_message_are_escaped() =>
        Write("Pinyon", LogLevel.Warning, "\e]0;x\a\u009b松").ShouldContain(@"warn: \x1b]0;x\x07\xc2\x9b松");

    private static string Write(string category, LogLevel level, string message, Exception? fault = null)
    {
        var time = new FakeTimeProvider(new DateTimeOffset(2026, 1, 2, 7, 8, 9, 10, TimeSpan.Zero));
        using var text = new StringWriter();
        var entry = new LogEntry<string>(level, category, default, message, fault, (state, _) => state);
        new TextLogFormatter(time).Write(entry, scopeProvider: null, text);
        return text.ToString();
    }
}
