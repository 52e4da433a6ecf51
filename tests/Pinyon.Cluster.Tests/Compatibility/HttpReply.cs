namespace Pinyon.Cluster.Tests.Compatibility;

/// <summary>An HTTP response as a client sees it. Errors are plain text.</summary>
internal sealed record HttpReply(int Status, string Text, string Type = "text/plain; charset=utf-8")
{
    public static HttpReply Bytes(string text) => new(200, text, "application/octet-stream");
}
