using System.Globalization;
using System.Reflection;
using System.Text.RegularExpressions;

namespace Pinyon.Architecture.Tests.Limits;

/// <summary>Replaces the placeholders in the texts of the limits page with values from the code.</summary>
/// <remarks>
/// <code>
///   {PeerServer.MaxCalls}             a constant, a static field, or the default value of an option
///   {FrameHeader.MaxFrameSize:bytes}  a number formatted as a size; :ms formats milliseconds as a duration
///   {--max-body}                      a flag, followed by its default value
/// </code>
/// </remarks>
internal static partial class LimitValues
{
    private const BindingFlags Any =
        BindingFlags.Static | BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    private static readonly Lazy<ILookup<string, Type>> Types = new(() => SourceTree.Current.Projects
        .Where(project => project.Area == "src" && project.Name != "Pinyon.Cli")
        .SelectMany(project => Assembly.Load(project.Assembly).GetTypes())
        .ToLookup(type => type.Name, StringComparer.Ordinal));

    /// <summary>The types of the product.</summary>
    public static IEnumerable<Type> AllTypes => Types.Value.SelectMany(sameName => sameName);

    /// <summary>Formats a constant or option that is a <see cref="TimeSpan"/> or a number of milliseconds.</summary>
    public static string FormatDuration(string name)
    {
        object value = ValueOf(name);
        return Format(value, value is TimeSpan ? "" : "ms");
    }

    /// <summary>Returns <paramref name="text"/> with each placeholder replaced by its value.</summary>
    /// <exception cref="InvalidOperationException">A placeholder names an unknown type, member or flag.</exception>
    public static string Fill(string text) => Placeholder().Replace(text, match =>
    {
        string name = match.Groups["name"].Value;
        return name.StartsWith("--", StringComparison.Ordinal)
            ? $"`{name}` ({DefaultOf(name)})"
            : Format(ValueOf(name), match.Groups["unit"].Value);
    });

    /// <summary>Returns whether <c>/statz</c> has a number at a JSON path such as <c>clients.connections</c>.</summary>
    public static bool IsShown(string path)
    {
        Type? type = Types.Value["StatisticsReport"].Single();
        foreach (string part in path.Split('.'))
        {
            type = part == "*"
                ? type.GetGenericArguments()[^1]
                : type.GetProperty(part, Any | BindingFlags.IgnoreCase)?.PropertyType;
            if (type is null) return false;
        }

        return type.IsPrimitive;
    }

    private static object ValueOf(string name)
    {
        string[] parts = name.Split('.');
        Type[] types = [.. Types.Value[parts[0]]];
        if (types.Length != 1) throw new InvalidOperationException($"{types.Length} types are named {parts[0]}.");

        object? value = types[0].GetField(parts[1], Any) is { IsStatic: true } field
            ? field.GetValue(null)
            : types[0].GetProperty(parts[1], Any)?.GetValue(Activator.CreateInstance(types[0]));
        return value ?? throw new InvalidOperationException($"{name} does not exist.");
    }

    private static string DefaultOf(string flag)
    {
        var settings = (IEnumerable<object>)Types.Value["Settings"].Single().GetProperty("All", Any)!.GetValue(null)!;
        return settings.Where(setting => Read(setting, "Flag") == flag).Select(setting => Read(setting, "Default"))
            .SingleOrDefault() ?? throw new InvalidOperationException($"{flag} is not a setting with a default.");
    }

    private static string? Read(object setting, string property) =>
        (string?)setting.GetType().GetProperty(property)!.GetValue(setting);

    private static string Format(object value, string unit) => (value, unit) switch
    {
        (TimeSpan time, "") => FormatTime(time),
        (_, "ms") => FormatTime(TimeSpan.FromMilliseconds(Convert.ToInt64(value, CultureInfo.InvariantCulture))),
        (_, "bytes") => FormatBytes(Convert.ToInt64(value, CultureInfo.InvariantCulture)),
        _ => Convert.ToInt64(value, CultureInfo.InvariantCulture).ToString("N0", CultureInfo.InvariantCulture),
    };

    private static string FormatTime(TimeSpan time) =>
        time.TotalSeconds >= 1 ? $"{time.TotalSeconds} s" : $"{time.TotalMilliseconds} ms";

    private static string FormatBytes(long bytes) =>
        bytes >= 1 << 20 && bytes % (1 << 20) == 0 ? $"{bytes >> 20} MB" : $"{bytes >> 10} KB";

    [GeneratedRegex(@"\{(?<name>[\w.-]+)(:(?<unit>\w+))?\}", RegexOptions.ExplicitCapture, 1000)]
    private static partial Regex Placeholder();
}
