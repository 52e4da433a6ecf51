namespace Pinyon.Server.Rest.Contracts;

/// <summary>The names of the HTTP headers that the REST API adds to the standard headers.</summary>
internal static class RestHeaders
{
    /// <summary>The response header with an entry's remaining time to live, in milliseconds.</summary>
    public const string TimeToLive = "Pinyon-TTL-Ms";

    /// <summary>The request and response header with the token of a load lease.</summary>
    public const string Lease = "Pinyon-Lease";

    /// <summary>The response header with the percent-encoded cursor of the next page of entries.</summary>
    public const string NextCursor = "Pinyon-Next-Cursor";

    /// <summary>The response header with the type of an exported collection, or with <see cref="FileType"/>.</summary>
    public const string Type = "Pinyon-Type";

    /// <summary>The <see cref="Type"/> of a value that is too large for one entry.</summary>
    public const string FileType = "file";
}
