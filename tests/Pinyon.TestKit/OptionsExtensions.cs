namespace Pinyon.TestKit;

/// <summary>Derives variants from options that several tests share, without modifying the shared instance.</summary>
public static class OptionsExtensions
{
    /// <summary>Returns a modified copy of a group's options.</summary>
    public static GroupOptions With(this GroupOptions options, Action<GroupOptions> configure)
    {
        GroupOptions copy = options.Clone();
        configure(copy);
        return copy;
    }

    /// <summary>Returns a modified copy of a node's options.</summary>
    public static PinyonNodeOptions With(this PinyonNodeOptions options, Action<PinyonNodeOptions> configure)
    {
        PinyonNodeOptions copy = options.Clone();
        configure(copy);
        return copy;
    }
}
