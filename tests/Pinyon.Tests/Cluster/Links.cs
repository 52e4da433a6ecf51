using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Context;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.Tests.Cluster;

/// <summary>Test doubles for the dependencies of a member link.</summary>
internal static class Links
{
    /// <summary>An observer for tests that are not about events.</summary>
    public static ILinkObserver Unobserved { get; } = new NoObserver();

    public static NodeContext NodeAt(TimeProvider time) =>
        new(time, new NodeMeter(factory: null, "a", time), NullLogger.Instance);

    private sealed class NoObserver : ILinkObserver
    {
        public void OnLinkOpened(MemberLink link, PeerHello hello)
        {
        }

        public void OnLinkDown(MemberLink link, PeerException reason)
        {
        }
    }
}
