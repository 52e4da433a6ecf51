namespace Pinyon.AspNetCore.Serialization;

/// <summary>The exception that is thrown when a serializer can write a value, but not restore it.</summary>
internal sealed class LossyValueException(Type valueType, string message) : NotSupportedException(message)
{
    public Type ValueType => valueType;
}
