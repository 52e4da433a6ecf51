using System.Runtime.CompilerServices;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Client;

/// <summary>Lists the keys of a group through the REST API.</summary>
internal static class KeyScanner
{
    /// <summary>Returns the pages of a scan, which can be limited to a prefix or to a glob pattern.</summary>
    /// <exception cref="NodeException">A request failed.</exception>
    public static async IAsyncEnumerable<IReadOnlyList<ScannedKey>> ScanAsync(
        NodeClient client,
        string group,
        string? prefix,
        string? match,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        string path = $"{ApiPath.Group(group)}/keys?count=10000".With("prefix", prefix).With("match", match);
        string? cursor = null;
        do
        {
            ScanKeysResponse page = await client.GetAsync(
                path.With("cursor", cursor), RestJsonContext.Default.ScanKeysResponse, cancellationToken);
            yield return page.Keys;
            cursor = page.Cursor;
        }
        while (cursor is not null);
    }
}
