using Pinyon.Entries;
using Pinyon.Loading;
using Pinyon.Peers;

namespace Pinyon.Groups;

/// <summary>
/// Converts the results of local lookups and loads to the <see cref="PeerResult"/> values that replies carry.
/// </summary>
internal static class PeerResults
{
    public static PeerResult Of(in EntryLook look) => look.State switch
    {
        EntryState.Found => new PeerResult(PeerStatus.Found, look.Value, look.Flags, look.Version, look.TimeToLive)
        {
            CopyFor = look.CopyFor,
            IsExpired = look.IsExpired,
            Stream = look.Stream,
        },
        EntryState.TooLong => new PeerResult(PeerStatus.NotSent),
        _ => new PeerResult(PeerStatus.NotFound),
    };

    public static PeerResult Of(LoadOutcome outcome) => outcome.Kind switch
    {
        LoadKind.Found => new PeerResult(
            PeerStatus.Found, outcome.Value, outcome.Flags, outcome.Version, outcome.TimeToLive),
        LoadKind.NotFound => new PeerResult(PeerStatus.NotFound),
        LoadKind.Failed => new PeerResult(PeerStatus.LoadFailed, outcome.Value),
        LoadKind.TimedOut => new PeerResult(PeerStatus.TimedOut),
        _ => new PeerResult(PeerStatus.Busy),
    };
}
