namespace Pinyon.Server.Configuration.Values;

/// <summary>
/// Selects which HTTP API is served at the root path <c>/</c>. Each imitates another cache server, and only one can be
/// at the root because they give <c>POST /</c> different meanings.
/// </summary>
internal enum RootApi
{
    Sdcs,
    Documents,
}
