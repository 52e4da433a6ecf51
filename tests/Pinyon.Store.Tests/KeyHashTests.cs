using System.Text;

namespace Pinyon.Store.Tests;

public sealed class KeyHashTests
{
    [Fact]
    public void Flipping_any_bit_of_a_key_of_any_length_changes_the_hash()
    {
        HashSet<ulong> seen = [];
        int keys = 0;
        for (int length = 1; length <= 70; length++)
        {
            byte[] key = new byte[length];
            for (int bit = 0; bit < length * 8; bit++)
            {
                key[bit / 8] ^= (byte)(1 << (bit % 8));
                seen.Add(KeyHash.Compute(key));
                KeyHash.Compute(key.ToArray()).ShouldBe(KeyHash.Compute(key));
                key[bit / 8] = 0;
                keys++;
            }

            seen.Add(KeyHash.Compute(key));
            keys++;
        }

        seen.Count.ShouldBe(keys);
    }

    [Fact]
    public void Sequential_keys_spread_evenly_over_the_top_bits_of_the_hash()
    {
        const int Keys = 1 << 16;
        const int Buckets = 1 << 8;
        int[] counts = new int[Buckets];
        for (int i = 0; i < Keys; i++) counts[KeyHash.Compute(Encoding.UTF8.GetBytes($"user:{i}")) >> 56]++;

        // Each count has a mean of 256 and a standard deviation of 16. Eight deviations rule out chance.
        counts.ShouldAllBe(count => count > 256 - 128 && count < 256 + 128);
    }
}
