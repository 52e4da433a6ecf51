using System.Numerics;
using Pinyon.Load.Keys;
using Pinyon.Load.Options;
using Pinyon.Load.Targets;

namespace Pinyon.Load.Callers;

/// <summary>
/// Generates the random requests of one caller. The same seed and caller number produce the same requests.
/// </summary>
internal sealed class RequestSource(LoadOptions options, IKeyChooser keys, int servers, int caller)
{
    // Hashes the seed, because consecutive seeds could produce similar sequences.
    private readonly Random _random = new((int)(BitOperations.Crc32C((uint)options.Seed, (uint)caller) >> 1));

    public void Next(LoadRequest request)
    {
        request.IsRead = _random.NextDouble() < options.Reads;
        request.Server = _random.Next(servers);
        request.Nonce = (uint)_random.Next();
        request.Keys.Clear();
        for (int i = 0; i < options.Batch; i++)
        {
            request.Keys.Add(keys.Next(_random));
        }
    }
}
