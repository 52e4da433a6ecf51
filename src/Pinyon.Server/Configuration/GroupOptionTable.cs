using Pinyon.AspNetCore.Configuration;
using Pinyon.Groups;

namespace Pinyon.Server.Configuration;

/// <summary>Documents the options of a group, for <c>--help-all</c> and the configuration reference.</summary>
internal static class GroupOptionTable
{
    public static IReadOnlyList<(string Key, string? Default, string Description)> All { get; } =
    [
        ("From", null, "The origin of missing keys: `http(s)://HOST/PATH/{key}`, `s3://BUCKET/PREFIX/{+key}`, "
            + "`file:DIRECTORY`, `sqlite:FILE`, `postgres`, `mysql` or `mariadb`. In a URL, `{+key}` keeps the key's "
            + "slashes."),
        ("KeyTemplate", null, "Names the parts of a key, as in `{id}/{w}x{h}`, which the origin's URL or query then "
            + "uses instead of `key`. Only a part such as `{+path}` may have slashes. Other keys are not found."),
        ("Headers", null, "The names and values of a web origin's request headers, or one `NAME: VALUE`. A "
            + "value may contain `{file:PATH}`, which is reloaded, or `{env:NAME}`."),
        ("CaFile", null, "A PEM file whose CAs replace the system's for an `https://` origin. It is reloaded when it "
            + "changes."),
        ("Region", null, "The region of an `s3://` origin."),
        ("Endpoint", null, "The URL of an `s3://` origin's store."),
        ("OverrideCacheHeaders", "off", "Which caching headers the group's lifetimes override: `on` for lifetimes, "
            + "`private` for that directive too, or `no-store` for all."),
        ("CdnMaxAge", "off", "Whether `max-age` in `CDN-Cache-Control` or `Surrogate-Control` gives the lifetime."),
        ("NotFoundStatuses", null, "Further 4xx statuses that mean a missing key, separated by spaces."),
        ("RedirectTargets", null, "URLs or folders below which redirects are followed, separated by spaces."),
        ("ContentEncoding", null, "Requests uncompressed bodies, and says whether to `keep` or `decode` one that is "
            + "still encoded."),
        ("Query", null, "For a database origin: a `SELECT` of at most one row, with `@key` for the key. Its columns "
            + "are the value and, optionally, `tags`."),
        ("Connection", null, "The connection string or URL of the origin's database server. Not allowed in the list "
            + "form of `--groups`."),
        ("ConnectionFile", null, "A file with the database's connection string or URL. It is reloaded when it "
            + "changes."),
        ("ConnectionEnv", null, "The name of an environment variable with the database's connection string or URL."),
        ("CheckKey", "0", "The key that is loaded to test the origin. It need not exist. With a key template, the "
            + "default has 0 for each part."),
        ("MaxValueSize", "16MB", "The maximum size of a loaded value, up to 64MB. Lower in a small container. Unless "
            + "you set it, a larger value from a web server or a directory is served as a file."),
        ("SliceThreshold", null, "A lower size above which a value is served as a file: 64KB to 16MB."),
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
