using System.Text;
using System.Text.Json;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Tests.Http;

public sealed class JsonStringEncoderTests
{
    [Theory]
    [InlineData("", "\"\"")]
    [InlineData("a b", "\"a b\"")]
    [InlineData("中文 🌲 é \u2028 </script>", "\"中文 🌲 é \u2028 </script>\"")]
    [InlineData("\"\\/", "\"\\\"\\\\/\"")]
    [InlineData("\n\r\t\u0000\u001f\u007f", "\"\\n\\r\\t\\u0000\\u001f\u007f\"")]
    public void Quote_escapes_only_the_characters_that_JSON_requires(string text, string quoted)
    {
        byte[] found = JsonStringEncoder.Quote(Encoding.UTF8.GetBytes(text));

        Encoding.UTF8.GetString(found).ShouldBe(quoted);
        JsonSerializer.Deserialize<string>(found).ShouldBe(text);
    }

    [Fact]
    public void Quote_refuses_invalid_UTF8() =>
        Should.Throw<ApiException>(() => JsonStringEncoder.Quote([(byte)'a', 0xFF, (byte)'b']));
}
