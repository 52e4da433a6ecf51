using System.Text;
using Pinyon.Cli.Client;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Dumps;

/// <summary>Scans groups through the REST API, and writes their entries to a dump.</summary>
internal sealed class EntryExporter(NodeClient client, TimeProvider time, DumpWriter writer)
{
    /// <summary>How often a group is scanned again for large values that changed before their download.</summary>
    private const int MaxRescans = 3;

    /// <summary>The length limit of the key prefix that narrows such a scan, which keeps its URL short.</summary>
    private const int MaxPrefixLength = 200;

    /// <summary>The number of entries written so far.</summary>
    public long Entries { get; private set; }

    /// <summary>The number of large values that changed between each scan and their download.</summary>
    public long Changed { get; private set; }

    /// <summary>The number of collections that the node has too little memory to export.</summary>
    public long TooLarge { get; private set; }

    /// <summary>Whether any page came from a fallback node, because a member was down.</summary>
    public bool UsedFallback { get; private set; }

    /// <summary>Writes all entries of a group.</summary>
    public async Task ExportAsync(string group, int groupIndex, CancellationToken cancellationToken)
    {
        // Only a scan returns an entry's tags and time to idle, so a changed value needs another scan. A key that was
        // deleted does not appear in it.
        HashSet<string> changed = await ScanAsync(group, groupIndex, wanted: null, cancellationToken);
        for (int i = 0; i < MaxRescans && changed.Count > 0; i++)
        {
            changed = await ScanAsync(group, groupIndex, changed, cancellationToken);
        }

        Changed += changed.Count;
    }

    /// <summary>Returns a key as text with one character for each byte, so that it can be in a set.</summary>
    private static string ToText(ReadOnlySpan<byte> key) => Encoding.Latin1.GetString(key);

    /// <summary>Returns the printable ASCII text with which all keys start, or null if there is none.</summary>
    private static string? FindCommonPrefix(IEnumerable<string> keys)
    {
        string common = keys.Aggregate((one, other) => one[..one.AsSpan().CommonPrefixLength(other)]);
        string prefix = string.Concat(common.Take(MaxPrefixLength).TakeWhile(each => each is > ' ' and <= '~'));
        return prefix is "" ? null : prefix;
    }

    /// <summary>
    /// Writes the entries of a group that have the <paramref name="wanted"/> keys, or all if that is null. Requests the
    /// next page as soon as the headers of the current page have arrived, so that the cluster scans one page while it
    /// sends another.
    /// </summary>
    /// <returns>The keys of the large values that changed or disappeared before their download.</returns>
    private async Task<HashSet<string>> ScanAsync(
        string group, int groupIndex, HashSet<string>? wanted, CancellationToken cancellationToken)
    {
        HashSet<string> changed = [];
        string path = $"{ApiPath.Group(group)}/entries?count=10000&collections=true"
            .With("prefix", wanted is null ? null : FindCommonPrefix(wanted));
        Task<PendingPage>? next = RequestPageAsync(path, cancellationToken);
        while (next is not null)
        {
            PendingPage pending = await next;
            next = null;
            RequestNextPage(pending.NextCursor);

            ScanEntriesResponse page =
                client.ParseJson(await pending.Json, RestJsonContext.Default.ScanEntriesResponse);
            RequestNextPage(page.Cursor); // A proxy may have removed the header.
            UsedFallback |= page.FromFallback is true;
            foreach (ScannedEntry scanned in page.Entries)
            {
                DumpEntry entry = ToDumpEntry(scanned, groupIndex, pending.RequestedAt);
                if (wanted?.Remove(ToText(entry.Key)) is false) continue;
                if (scanned.Value is not null)
                {
                    writer.WriteEntry(entry);
                    Entries++;
                }
                else if (!await ExportIfUnchangedAsync(group, entry, scanned, cancellationToken))
                {
                    changed.Add(ToText(entry.Key));
                }
            }
        }

        return changed;

        void RequestNextPage(string? cursor)
        {
            if (cursor is not null) next ??= RequestPageAsync(path.With("cursor", cursor), cancellationToken);
        }
    }

    // The time to live counts from the start of the request, so that a slow response cannot extend an entry's life.
    private static DumpEntry ToDumpEntry(ScannedEntry scanned, int groupIndex, long requestedAt) => new()
    {
        GroupIndex = groupIndex,
        Key = scanned.GetKeyBytes(),
        Value = scanned.Value.GetValueOrDefault(),
        ExpiresAt = requestedAt + scanned.TtlMs,
        IdleMs = scanned.IdleMs,
        Flags = scanned.Flags,
        ContentType = scanned.ContentType,
        Tags = scanned.Tags,
        Type = scanned.Type,
    };

    private async Task<PendingPage> RequestPageAsync(string path, CancellationToken cancellationToken)
    {
        long requestedAt = 0;
        NodeResponse response = await client.SendAsync(CreateRequest, cancellationToken);
        return new PendingPage(requestedAt, response.NextCursor, DownloadAsync());

        async Task<ReadOnlyMemory<byte>> DownloadAsync()
        {
            using (response) return await response.ReadBytesAsync();
        }

        NodeRequest CreateRequest()
        {
            requestedAt = time.GetUtcNow().ToUnixTimeMilliseconds();
            return new NodeRequest(HttpMethod.Get, path);
        }
    }

    /// <summary>Downloads and writes a large value. Returns false if it is no longer the scanned one.</summary>
    private async Task<bool> ExportIfUnchangedAsync(
        string group, DumpEntry entry, ScannedEntry scanned, CancellationToken cancellationToken)
    {
        // The condition prevents storing a new value with the tags and the expiration time of the scanned one.
        string path = ApiPath.Key(group, entry.Key).With("load", "false");
        if (entry.Type is not null) path = path.With("collections", "true");
        var request = new NodeRequest(HttpMethod.Get, path) { IfVersion = scanned.Version };
        try
        {
            using NodeResponse response = await client.SendAsync(request, cancellationToken);

            // A scan does not know the length of a large collection's item sequence.
            long? length = entry.Type is null ? scanned.Length : response.Length;
            bool isExpectedLength = response.Length == length && length <= DumpFormat.MaxValueBytes;
            if (!isExpectedLength) throw NodeException.FromInvalidResponse(client.Address);

            await writer.WriteEntryAsync(entry, (int)length!, response.CopyToAsync);
            Entries++;
        }
        catch (NodeException exception) when (exception.Status is 404 or 409 or 412)
        {
            return false; // The status 409 means that a collection has replaced the value.
        }
        catch (NodeException exception) when (exception.Status == 413)
        {
            TooLarge++;
        }

        return true;
    }
}

/// <summary>A page of a scan whose headers have arrived, and whose body is being downloaded.</summary>
/// <param name="RequestedAt">The Unix time in milliseconds at which the page was requested.</param>
/// <param name="NextCursor">The cursor of the next page, or null if the headers have none.</param>
/// <param name="Json">The body.</param>
internal sealed record PendingPage(long RequestedAt, string? NextCursor, Task<ReadOnlyMemory<byte>> Json);
