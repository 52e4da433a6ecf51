using System.Runtime.CompilerServices;

namespace Pinyon.Tests.Cluster;

/// <summary>A membership provider that fails on demand.</summary>
internal sealed class ScriptedMembership(MutableMembership inner) : IMembershipProvider
{
    public MembershipSnapshot Current => inner.Current;

    /// <summary>How often the provider throws before it works again.</summary>
    public int Failures { get; set; }

    /// <summary>Whether the provider throws instead of yielding its next snapshot.</summary>
    public bool ThrowsNext { get; set; }

    /// <summary>Whether the next snapshot is null.</summary>
    public bool NextIsNull { get; set; }

    /// <summary>Whether the provider ignores cancellation.</summary>
    public bool IgnoresItsToken { get; set; }

    /// <summary>A task that the provider awaits before it yields a snapshot.</summary>
    public Task Delivery { get; set; } = Task.CompletedTask;

    /// <summary>How often the provider was watched.</summary>
    public int Watches { get; private set; }

    public async IAsyncEnumerable<MembershipSnapshot> WatchAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Watches++;
        if (Failures-- > 0) throw new IOException("The source is away.");
        CancellationToken token = IgnoresItsToken ? CancellationToken.None : cancellationToken;
        await foreach (MembershipSnapshot snapshot in inner.WatchAsync(token))
        {
            await Delivery;
            if (ThrowsNext)
            {
                ThrowsNext = false;
                throw new InvalidOperationException("The membership provider failed.");
            }

            bool isNull = NextIsNull;
            NextIsNull = false;
            yield return isNull ? null! : snapshot;
        }
    }
}
