using System.Reflection;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Estimates the memory of an object graph that has no usable serialized form.</summary>
internal static class ObjectSizeEstimator
{
    private const int BytesPerValue = 16;

    /// <summary>Returns a rough size in bytes. Stops counting above <paramref name="limit"/>.</summary>
    public static long Estimate(object? root, long limit)
    {
        HashSet<object> visited = new(ReferenceEqualityComparer.Instance);
        Stack<object?> pending = new([root]);
        long bytes = 0;
        while (bytes <= limit && pending.TryPop(out object? value))
        {
            if (value is null or Pointer || value.GetType().IsPrimitive || !visited.Add(value)) continue;
            if (value is string text)
            {
                bytes += (long)sizeof(char) * text.Length;
            }
            else if (value is Array numbers && numbers.GetType().GetElementType()!.IsPrimitive)
            {
                bytes += Buffer.ByteLength(numbers);
            }
            else
            {
                foreach (object? part in GetParts(value).TakeWhile(_ => bytes <= limit))
                {
                    bytes += BytesPerValue;
                    pending.Push(part);
                }
            }
        }

        return bytes;
    }

    private static IEnumerable<object?> GetParts(object value) => value is Array items
        ? items.Cast<object?>()
        : value.GetType().GetAllFields().Select(field => field.GetValue(value));
}
