namespace Pinyon.Fuzz;

/// <summary>Feeds the fuzzer's inputs to one part of Pinyon, and checks the results.</summary>
internal interface IFuzzTarget
{
    /// <summary>The names of the assemblies whose coverage guides the fuzzer.</summary>
    string[] Assemblies { get; }

    /// <summary>Returns the valid inputs from which the fuzzer starts.</summary>
    IEnumerable<byte[]> CreateSeeds();

    /// <summary>Runs one input. Every exception is a finding.</summary>
    void Run(byte[] input);
}
