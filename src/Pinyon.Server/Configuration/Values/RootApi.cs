namespace Pinyon.Server.Configuration.Values;

/// <summary>The compatibility APIs that can be served at <c>/</c>. They differ in <c>POST /</c>.</summary>
internal enum RootApi
{
    Sdcs,
    Documents,
}
