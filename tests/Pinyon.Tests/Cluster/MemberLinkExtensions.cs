using Pinyon.Views;

namespace Pinyon.Tests.Cluster;

internal static class MemberLinkExtensions
{
    /// <summary>Whether the member answers a ping that begins after this call.</summary>
    public static async Task<bool> AnswersNowAsync(this MemberLink link) =>
        await link.ProbeAsync() || await link.ProbeAsync();   // the first may have failed a moment ago
}
