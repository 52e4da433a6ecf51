namespace Pinyon.Server.Configuration.Values;

/// <summary>The dialects that can answer at <c>/</c>; <c>POST /</c> means something else in each.</summary>
internal enum RootApi
{
    Sdcs,
    Documents,
}
