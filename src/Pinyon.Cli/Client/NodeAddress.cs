namespace Pinyon.Cli.Client;

/// <summary>Parses the value of <c>--node</c>.</summary>
internal static class NodeAddress
{
    /// <summary>The address on which <c>pinyon-server</c> listens by default.</summary>
    public const string Default = "127.0.0.1:" + DefaultPort;

    private const string DefaultPort = "8080";

    /// <summary>Parses a URL, <c>HOST:PORT</c>, <c>HOST</c> or <c>PORT</c>.</summary>
    /// <param name="text">The address. A URL may have a path, for a node behind a reverse proxy.</param>
    /// <param name="prefersHttps">Whether an address without a scheme means HTTPS.</param>
    /// <exception cref="CommandException">The address is invalid.</exception>
    public static Uri Parse(string text, bool prefersHttps)
    {
        if (text.Contains('@', StringComparison.Ordinal))
        {
            throw new CommandException(
                ExitCode.Usage, "The node's address cannot contain a user or password.", "Set PINYON_TOKEN instead.");
        }

        string url = text.Contains("://", StringComparison.Ordinal)
            ? text
            : $"{(prefersHttps ? "https" : "http")}://{ToHostAndPort(text.TrimEnd('/'))}";
        bool isUrl = Uri.TryCreate(url, UriKind.Absolute, out Uri? address);
        return isUrl && address is { Scheme: "http" or "https", Query: "", Fragment: "" }
            ? address
            : throw new CommandException(
                ExitCode.Usage,
                $"'{text}' is not the address of a node.",
                "Set --node or PINYON_NODE to HOST:PORT, or to a URL such as https://cache1:8080.");
    }

    private static string ToHostAndPort(string text)
    {
        if (ushort.TryParse(text, out _)) return $"127.0.0.1:{text}";

        // The colons of an IPv6 address are inside brackets.
        bool hasPort = text.LastIndexOf(':') > text.LastIndexOf(']');
        return hasPort ? text : $"{text}:{DefaultPort}";
    }
}
