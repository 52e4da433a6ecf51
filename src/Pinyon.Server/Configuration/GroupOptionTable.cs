using Pinyon.AspNetCore.Configuration;
using Pinyon.Groups;

namespace Pinyon.Server.Configuration;

/// <summary>Documents the options of a group, for <c>--help-all</c> and the configuration reference.</summary>
internal static class GroupOptionTable
{
    public static IReadOnlyList<(string Key, string? Default, string Description)> All { get; } =
    [
        ("From", null, "The origin of missing keys: `http(s)://HOST/PATH/{key}`, `file:DIRECTORY`, `sqlite:FILE`, "
            + "`postgres`, `mysql` or `mariadb`."),
        ("Query", null, "For a database origin: a `SELECT` of one column and at most one row, with `@key` for the "
            + "key."),
        ("Connection", null, "The connection string of the origin's database server. Not allowed in the list form of "
            + "`--groups`."),
        ("ConnectionFile", null, "A file that contains the database connection string. It is read at startup."),
        ("ConnectionEnv", null, "The name of an environment variable that contains the database connection string."),
        ("CheckKey", "0", "The key that is loaded to test the origin. It need not exist."),
        ("MaxValueSize", "16MB", "The maximum size of a loaded value, up to 64MB. Lower in a small container."),
        .. GroupSettings.Configurable.Select(Describe),
    ];

    private static (string Key, string? Default, string Description) Describe(GroupSetting setting)
    {
        string value = setting.Format(GroupSettings.GetDefault(setting));
        if (setting == GroupSettings.ReplicaCount) value = "1";
        string help = setting.Help;
        if (setting.Name is nameof(GroupOptions.MaxConcurrentLoads))
        {
            help += $" The default for a database is {ConfiguredGroup.DefaultSqlLoads}.";
        }

        if (setting.Name is nameof(GroupOptions.TimeToLive))
        {
            help += " If this and `refresh-after` are not set, a value from an origin lives for "
                + $"{Quantity.FormatDuration(GroupOptions.DefaultLoadedTimeToLive)}; `none` removes that limit.";
        }

        string flag = $"--{GroupListParser.GetOptionName(setting.Name)}";
        if (Settings.All.Any(each => each.Flag == flag)) help += $" Overrides `{flag}`.";
        return (setting.Name, value is GroupSettings.NotSet ? null : value, help);
    }
}
