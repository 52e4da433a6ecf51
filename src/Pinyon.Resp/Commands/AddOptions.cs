using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Commands;

/// <summary>The options of ZADD.</summary>
internal struct AddOptions
{
    private bool _ifAbsent;
    private bool _ifPresent;
    private bool _ifGreater;
    private bool _ifLess;

    /// <summary>Whether the given score is added to the member's score, and the reply is the sum.</summary>
    public bool Increments { get; private set; }

    /// <summary>Whether the reply counts changed scores as well as new members.</summary>
    public bool CountsChanges { get; private set; }

    /// <summary>The index of the argument after the options, from which on scores and members alternate.</summary>
    public int FirstScore { get; private set; }

    /// <summary>Parses the options, and validates the scores. Returns an error text if the call is invalid.</summary>
    public static string? Parse(CommandArguments arguments, bool increments, out AddOptions options)
    {
        options = new AddOptions
        {
            Increments = increments,
            FirstScore = 2,
        };
        while (options.FirstScore < arguments.Count && options.TryParseNext(arguments)) options.FirstScore++;
        if (options.FindConflict(arguments.Count - options.FirstScore) is { } error) return error;

        for (int i = options.FirstScore; i < arguments.Count; i += 2)
        {
            if (!Scores.TryParse(arguments[i], out _)) return "ERR value is not a valid float";
        }

        return null;
    }

    /// <summary>Returns whether the conditions let a member get a score. A missing member has no old score.</summary>
    public readonly bool Allows(double? oldScore, double score)
    {
        if (oldScore is null) return !_ifPresent;
        if (_ifGreater && score <= oldScore) return false;
        if (_ifLess && score >= oldScore) return false;
        return !_ifAbsent;
    }

    private bool TryParseNext(CommandArguments arguments)
    {
        if (arguments.Is(FirstScore, "NX"u8)) _ifAbsent = true;
        else if (arguments.Is(FirstScore, "XX"u8)) _ifPresent = true;
        else if (arguments.Is(FirstScore, "GT"u8)) _ifGreater = true;
        else if (arguments.Is(FirstScore, "LT"u8)) _ifLess = true;
        else if (arguments.Is(FirstScore, "CH"u8)) CountsChanges = true;
        else if (arguments.Is(FirstScore, "INCR"u8)) Increments = true;
        else return false;
        return true;
    }

    private readonly string? FindConflict(int remainingArguments)
    {
        if (remainingArguments == 0 || remainingArguments % 2 != 0) return RespErrors.Syntax;
        if (_ifAbsent && _ifPresent) return "ERR XX and NX options at the same time are not compatible";
        if (_ifAbsent ? _ifGreater || _ifLess : _ifGreater && _ifLess)
        {
            return "ERR GT, LT, and/or NX options at the same time are not compatible";
        }

        return Increments && remainingArguments > 2 ? "ERR INCR option supports a single increment-element pair" : null;
    }
}
