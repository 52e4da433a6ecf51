using System.Text.Json;
using Pinyon.AspNetCore.Configuration;

namespace Pinyon.Server.Configuration;

/// <summary>A command-line flag of the server, the configuration key that it sets, and its documentation.</summary>
/// <param name="Usage">The flag and a placeholder for its value, such as <c>--memory SIZE</c>.</param>
/// <param name="Description">The explanation in <c>--help-all</c> and in the configuration reference.</param>
/// <param name="TradeOff">The benefit and cost of other values, for the configuration reference.</param>
internal sealed record Setting(string Usage, string Description, string? TradeOff = null)
{
    public const string VariablePrefix = "PINYON__";

    public string Flag => Usage.Split(' ')[0];

    /// <summary>
    /// The configuration key that this flag sets, in the <c>Pinyon</c> section. The default is the flag's name in
    /// Pascal case.
    /// </summary>
    public string Key
    {
        get => field ?? string.Concat(Flag[2..].Split('-').Select(word => char.ToUpperInvariant(word[0]) + word[1..]));
        init;
    }

    /// <summary>The environment variable for <see cref="Key"/>, such as <c>PINYON__MEMORY_BYTES</c>.</summary>
    public string Variable =>
        VariablePrefix + string.Join("__", Key.Split(':').Select(JsonNamingPolicy.SnakeCaseUpper.ConvertName));

    /// <summary>The short description in <c>--help</c>, or null if only <c>--help-all</c> lists the flag.</summary>
    public string? Summary { get; init; }

    /// <summary>The default value, as a user would write it, or null if there is no fixed default.</summary>
    public string? Default { get; init; }

    /// <summary>The description of the default value in the help text and the configuration reference.</summary>
    public string DefaultText { get => field ?? Default ?? (IsSwitch ? "off" : "none"); init; }

    /// <summary>The lowest value that the server accepts, as a user would write it.</summary>
    public string? Min { get; init; }

    /// <summary>
    /// The highest value that the server accepts, as a user would write it. It is checked only if <see cref="Min"/> is
    /// also set.
    /// </summary>
    public string? Max { get; init; }

    /// <summary>Whether the flag may be given without a value, which means "on".</summary>
    public bool IsSwitch => Usage.EndsWith(" on|off", StringComparison.Ordinal);

    /// <summary>Returns whether a name is this setting's key or flag, ignoring case and all separators.</summary>
    public bool IsNamed(string name) =>
        SettingNode.KeysEqual(name, Key.Replace(':', '_')) || SettingNode.KeysEqual(name, Flag);
}
