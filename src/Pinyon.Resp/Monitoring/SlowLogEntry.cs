namespace Pinyon.Resp.Monitoring;

/// <summary>One command in the <see cref="SlowLog"/>.</summary>
/// <param name="Id">The entry's number, which increases by one for each entry.</param>
/// <param name="UnixSeconds">The time at which the command completed.</param>
/// <param name="Microseconds">The duration of the command.</param>
/// <param name="Arguments">The command's name and arguments, which may be shortened.</param>
/// <param name="ClientAddress">The client's address and port.</param>
/// <param name="ClientName">The name of the client's connection, or an empty string.</param>
internal sealed record SlowLogEntry(
    long Id,
    long UnixSeconds,
    long Microseconds,
    IReadOnlyList<byte[]> Arguments,
    string ClientAddress,
    string ClientName);
