namespace Pinyon.Cluster.Tests.Soak;

/// <summary>A key of the soak test's load.</summary>
/// <param name="Group">The key's group.</param>
/// <param name="Name">The key itself.</param>
/// <param name="PaddingLength">The number of characters that pad each value of the key.</param>
internal sealed record SoakKey(string Group, string Name, int PaddingLength = 100)
{
    /// <summary>Returns a value that identifies its cluster, its key and its write.</summary>
    public string CreateValue(string cluster, int writeNumber) =>
        $"/{cluster}/{this}/{writeNumber}/{new string((char)('a' + (writeNumber % 26)), PaddingLength)}";

    public override string ToString() => $"{Group}/{Name}";
}
