using System.Globalization;
using System.Reflection;

namespace Pinyon.Architecture.Tests.Limits;

/// <summary>Reads constants and default values from the code, and formats them as the documentation does.</summary>
internal static class LimitValues
{
    private const BindingFlags Any =
        BindingFlags.Static | BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    private static readonly Lazy<ILookup<string, Type>> Types = new(() => SourceTree.Current.Projects
        .Where(project => project.Area == "src" && project.Name != "Pinyon.Cli")
        .SelectMany(project => Assembly.Load(project.Assembly).GetTypes())
        .ToLookup(type => type.Name, StringComparer.Ordinal));

    /// <summary>Formats a constant or option as a duration, size or count, depending on the documented unit.</summary>
    public static string Format(string name, string unit) => unit switch
    {
        "s" or "ms" => FormatDuration(name),
        "MB" or "KB" => FormatBytes(NumberOf(name)),
        _ => NumberOf(name).ToString("N0", CultureInfo.InvariantCulture),
    };

    public static string DefaultOf(string flag)
    {
        var settings = (IEnumerable<object>)Types.Value["Settings"].Single().GetProperty("All", Any)!.GetValue(null)!;
        return settings.Where(setting => Read(setting, "Flag") == flag).Select(setting => Read(setting, "Default"))
            .SingleOrDefault() ?? throw new InvalidOperationException($"{flag} is not a setting with a default.");
    }

    /// <summary>Formats a constant or option that is a <see cref="TimeSpan"/> or a number of milliseconds.</summary>
    private static string FormatDuration(string name)
    {
        TimeSpan time = ValueOf(name) is TimeSpan span ? span : TimeSpan.FromMilliseconds(NumberOf(name));
        return time.TotalSeconds >= 1 ? $"{time.TotalSeconds} s" : $"{time.TotalMilliseconds} ms";
    }

    private static long NumberOf(string name) => Convert.ToInt64(ValueOf(name), CultureInfo.InvariantCulture);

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

    private static string? Read(object setting, string property) =>
        (string?)setting.GetType().GetProperty(property)!.GetValue(setting);

    private static string FormatBytes(long bytes) =>
        bytes >= 1 << 20 && bytes % (1 << 20) == 0 ? $"{bytes >> 20} MB" : $"{bytes >> 10} KB";
}
