namespace Pinyon.Resp.Keyspaces;

/// <summary>The way in which a command specifies a key's expiration.</summary>
internal enum ExpirationOption : byte
{
    None,

    /// <summary><c>KEEPTTL</c>: the entry's expiration stays.</summary>
    Keep,

    /// <summary><c>PERSIST</c>: the entry's time to live is removed.</summary>
    Persist,

    /// <summary><c>EX</c>: a number of seconds from now.</summary>
    Seconds,

    /// <summary><c>PX</c>: a number of milliseconds from now.</summary>
    Milliseconds,

    /// <summary><c>EXAT</c>: a Unix time in seconds.</summary>
    UnixSeconds,

    /// <summary><c>PXAT</c>: a Unix time in milliseconds.</summary>
    UnixMilliseconds,
}
