namespace Pinyon.Resp.Keyspaces;

/// <summary>The key of a <see cref="DataCommand"/> whose value the command replaces without reading it.</summary>
internal enum TargetKey : byte
{
    /// <summary>The command can read the values of all its keys, as SMOVE does.</summary>
    None,

    /// <summary>The first key, as in SUNIONSTORE. Its new value can be as long as all other values together.</summary>
    First,

    /// <summary>The last key, as in RENAME.</summary>
    Last,
}
