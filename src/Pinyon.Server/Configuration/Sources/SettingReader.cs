using Pinyon.Server.Configuration.Table;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Configuration.Sources;

/// <summary>Finds each setting in the first source that gives it, and parses it.</summary>
/// <param name="layers">The sources, the strongest first.</param>
/// <param name="faults">Receives a sentence for everything that is wrong with a value.</param>
internal sealed class SettingReader(IReadOnlyList<SettingLayer> layers, List<string> faults)
{
    private readonly Dictionary<Setting, string> _subjects = [];

    /// <summary>What aliases imply without saying it: weaker than every source, stronger than the defaults.</summary>
    private readonly SettingLayer _implied = new();

    /// <summary>Whether a source gives the setting, well or badly.</summary>
    public bool IsGiven(Setting setting) => layers.Any(layer => layer.TryGet(setting, out _));

    /// <summary>Gives a setting the value that aliases stand for.</summary>
    /// <param name="setting">What gets the value.</param>
    /// <param name="text">The value.</param>
    /// <param name="origin">Where it is from, in words.</param>
    /// <param name="aliases">It is as strong as the strongest source that gives one of these.</param>
    /// <returns>False if a source that is as strong gives the setting itself.</returns>
    public bool Imply(Setting setting, string text, string origin, Setting[] aliases)
    {
        SettingLayer source = layers.FirstOrDefault(
            layer => aliases.Append(setting).Any(each => layer.TryGet(each, out _)), _implied);
        return source.TryAdd(setting, text, origin);
    }

    /// <summary>How a sentence about a setting begins.</summary>
    public string SubjectOf(Setting setting) => _subjects.GetValueOrDefault(setting, setting.Flag);

    public Reading<T> Read<T>(Setting<T> setting) => Read(setting, setting.Default, "default");

    /// <param name="setting">What is read.</param>
    /// <param name="fallback">The text that is read if no source gives one; null for no value at all.</param>
    /// <param name="fallbackOrigin">Where that text is from.</param>
    public Reading<T> Read<T>(Setting<T> setting, string? fallback, string fallbackOrigin)
    {
        if (Find(setting, fallback is null ? null : new SettingLayer.Given(fallback, fallbackOrigin)) is not { } given)
        {
            return new Reading<T>(setting.Flag, IsGood: false, default!);
        }

        string subject = _subjects[setting] = given.SubjectOf(setting);
        Parsed<T> parsed = setting.Parse(given.Text);
        faults.AddRange(parsed.Problems.Select(problem => $"{subject} {problem}"));
        return new Reading<T>(subject, parsed.IsGood, parsed.Value);
    }

    private SettingLayer.Given? Find(Setting setting, SettingLayer.Given? fallback)
    {
        foreach (SettingLayer layer in layers.Append(_implied))
        {
            if (layer.TryGet(setting, out SettingLayer.Given? given))
            {
                return given;
            }
        }

        return fallback;
    }

    /// <summary>The result of reading one setting from all sources.</summary>
    /// <param name="Subject">How a sentence about it begins.</param>
    /// <param name="IsGood">Whether there is a value, given or by default.</param>
    /// <param name="Value">The value if there is one.</param>
    internal readonly record struct Reading<T>(string Subject, bool IsGood, T Value)
    {
        /// <summary>The value, or another one if there is none.</summary>
        public T Or(T other) => IsGood ? Value : other;
    }
}
