using Pinyon.Messages;
using Pinyon.NearCaching;

namespace Pinyon.Requests;

/// <summary>The outcome for one key of a batch that was sent through <see cref="L2Cache"/>.</summary>
/// <param name="Result">The owner's result, if there is no error.</param>
/// <param name="Error">The reason why the request failed for this key, or null.</param>
/// <param name="ChangeToken">For a read, the token under which the result may be cached in L1, or null.</param>
internal readonly record struct L2Result(PeerResult Result, CacheException? Error, EntryChangeToken? ChangeToken = null)
{
    public PeerResult GetResultOrThrow() => Error is null ? Result : throw Error;
}
