using System.Runtime.InteropServices;
using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Keyspaces;

/// <summary>The options of <c>SET</c>, <c>GETEX</c> and the commands that are variants of <c>SET</c>.</summary>
/// <param name="Expiration">The kind of expiration that the command specifies.</param>
/// <param name="TimeIndex">The index of the argument with the expiration time, or 0 if there is none.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct SetOptions(ExpirationOption Expiration, int TimeIndex)
{
    /// <summary>The index of the first option of <c>SET</c>, after the name, the key and the value.</summary>
    private const int FirstSetOption = 3;

    /// <summary>
    /// The longest time to live of a typed write, in milliseconds. Adding it to the current time cannot overflow.
    /// </summary>
    private const long MaxPlainTimeToLive = long.MaxValue / TimeSpan.TicksPerMillisecond;

    public static SetOptions ForSetEx => new(ExpirationOption.Seconds, TimeIndex: 2);

    public static SetOptions ForPSetEx => new(ExpirationOption.Milliseconds, TimeIndex: 2);

    /// <summary><c>NX</c>: whether the value is stored only if the key has no entry.</summary>
    public bool IfAbsent { get; init; }

    /// <summary><c>XX</c>: whether the value is stored only if the key has an entry.</summary>
    public bool IfPresent { get; init; }

    /// <summary><c>GET</c>: whether the reply is the previous value.</summary>
    public bool ReturnsOldValue { get; init; }

    /// <summary>Whether neither the write nor its reply depends on the key's previous entry.</summary>
    public bool IsPlain => this is
    {
        IfAbsent: false, IfPresent: false, ReturnsOldValue: false, Expiration: not ExpirationOption.Keep,
    };

    /// <summary>Parses the options of <c>SET</c> before index <paramref name="end"/>.</summary>
    /// <returns>False if an option is unknown, incomplete or contradicts another.</returns>
    public static bool TryParseSet(CommandArguments arguments, int end, out SetOptions options) =>
        TryParse(arguments, FirstSetOption, end, out options) && options.Expiration is not ExpirationOption.Persist;

    /// <summary>Parses the options of <c>GETEX</c>.</summary>
    /// <inheritdoc cref="TryParseSet" path="/returns"/>
    public static bool TryParseGetEx(CommandArguments arguments, out SetOptions options) =>
        TryParse(arguments, start: 2, arguments.Count, out options) && options.IsPlain;

    /// <summary>
    /// Returns whether a valid call of <c>SET</c>, <c>SETEX</c> or <c>PSETEX</c> is a plain write with no expiration or
    /// a relative one. Only the key's owner converts an absolute time, so that it reads back exactly.
    /// </summary>
    /// <param name="command">A command whose route is <see cref="DataRoute.Set"/>.</param>
    /// <param name="arguments">The arguments of the call.</param>
    /// <param name="valueIndex">The index of the value among the arguments.</param>
    /// <param name="timeToLive">The time to live in milliseconds, or 0 for the group's default.</param>
    public static bool TryParsePlain(
        DataCommand command, in CommandArguments arguments, out int valueIndex, out long timeToLive)
    {
        valueIndex = 2;
        timeToLive = 0;
        if (arguments.Count == FirstSetOption) return true;

        SetOptions options;
        if (command.Name is not "set")
        {
            valueIndex = 3;
            options = command.Name is "setex" ? ForSetEx : ForPSetEx;
        }
        else if (!TryParseSet(arguments, arguments.Count, out options))
        {
            return false;
        }

        if (!options.IsPlain || !options.Expiration.IsRelative()) return false;
        return arguments.TryGetInt64(options.TimeIndex, out long amount)
            && options.Expiration.TryToUnixTime(amount, now: 0, out timeToLive)
            && timeToLive is > 0 and <= MaxPlainTimeToLive;
    }

    /// <summary>Converts the time argument, if there is one. Returns an error text if the time is invalid.</summary>
    /// <param name="arguments">The arguments from which the options were parsed.</param>
    /// <param name="now">The current Unix time in milliseconds.</param>
    /// <param name="expiresAt">The Unix time in milliseconds, or null if the command specifies no time.</param>
    public string? ParseTime(CommandArguments arguments, long now, out long? expiresAt)
    {
        expiresAt = null;
        if (TimeIndex == 0) return null;
        if (!arguments.TryGetInt64(TimeIndex, out long amount)) return RespErrors.NotInteger;
        if (amount <= 0 || !Expiration.TryToUnixTime(amount, now, out long time))
        {
            return KeyspaceErrors.InvalidExpireTime(arguments.GetString(0).ToLowerInvariant());
        }

        expiresAt = time;
        return null;
    }

    // As in Redis, an option may be repeated, and the last of its times counts.
    private static bool TryParse(CommandArguments arguments, int start, int end, out SetOptions options)
    {
        options = default;
        for (int i = start; i < end; i++)
        {
            if (arguments.Is(i, "NX"u8))
            {
                options = options with { IfAbsent = true };
            }
            else if (arguments.Is(i, "XX"u8))
            {
                options = options with { IfPresent = true };
            }
            else if (arguments.Is(i, "GET"u8))
            {
                options = options with { ReturnsOldValue = true };
            }
            else
            {
                ExpirationOption expiration = ParseExpiration(arguments, i);
                bool isConflict = options.Expiration is not ExpirationOption.None && options.Expiration != expiration;
                if (expiration is ExpirationOption.None || isConflict) return false;

                bool hasTime = expiration is not (ExpirationOption.Keep or ExpirationOption.Persist);
                options = options with { Expiration = expiration, TimeIndex = hasTime ? ++i : 0 };
            }
        }

        return options.TimeIndex < end && !(options.IfAbsent && options.IfPresent);
    }

    private static ExpirationOption ParseExpiration(CommandArguments arguments, int index)
    {
        if (arguments.Is(index, "EX"u8)) return ExpirationOption.Seconds;
        if (arguments.Is(index, "PX"u8)) return ExpirationOption.Milliseconds;
        if (arguments.Is(index, "EXAT"u8)) return ExpirationOption.UnixSeconds;
        if (arguments.Is(index, "PXAT"u8)) return ExpirationOption.UnixMilliseconds;
        if (arguments.Is(index, "KEEPTTL"u8)) return ExpirationOption.Keep;
        return arguments.Is(index, "PERSIST"u8) ? ExpirationOption.Persist : ExpirationOption.None;
    }
}
