using System.Text;
using System.Text.Json;

namespace Pinyon.TestKit.Processes;

/// <summary>A response that <see cref="RestClient"/> has received.</summary>
internal sealed record RestReply(int Status, IReadOnlyDictionary<string, string> Headers, byte[] Body)
{
    public string Text => Encoding.UTF8.GetString(Body);

    public JsonElement Json => JsonSerializer.Deserialize<JsonElement>(Body);

    public string ETag => Headers["ETag"];

    public RestReply ShouldHaveStatus(int status)
    {
        Status.ShouldBe(status, Body.Length < 1_000 ? Text : null);
        return this;
    }

    /// <summary>Asserts that the response has problem details with the given code, and returns their detail.</summary>
    public string ShouldBeProblem(int status, string code)
    {
        ShouldHaveStatus(status);
        Headers["Content-Type"].ShouldBe("application/problem+json");
        Json.GetProperty("status").GetInt32().ShouldBe(status);
        Json.GetProperty("code").GetString().ShouldBe(code, Text);
        return Json.GetProperty("detail").GetString()!;
    }
}
