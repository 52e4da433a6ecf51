namespace Pinyon.Resp.Keyspaces;

/// <summary>The result of looking up a key that a command expects to hold a string.</summary>
internal enum StringLookup : byte
{
    Missing,
    Found,
    WrongType,
}
