using System.Runtime.CompilerServices;

namespace Pinyon.TestKit;

/// <summary>
/// Keeps the tests, and the programs that they start, from sending local requests to the user's proxy. The proxy for
/// HTTPS stays, because some tests restore packages.
/// </summary>
internal static class NoProxy
{
    [ModuleInitializer]
    public static void Apply()
    {
        foreach (string name in new[] { "http_proxy", "HTTP_PROXY", "all_proxy", "ALL_PROXY" })
        {
            Environment.SetEnvironmentVariable(name, null);
        }

        string? hosts =
            Environment.GetEnvironmentVariable("no_proxy") ?? Environment.GetEnvironmentVariable("NO_PROXY");
        Environment.SetEnvironmentVariable("no_proxy", $"localhost,127.0.0.1,{hosts}".TrimEnd(','));
    }
}
