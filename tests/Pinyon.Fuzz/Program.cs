using Pinyon.Fuzz;
using SharpFuzz;

switch (args)
{
    case [var name, "prepare", var folder]:
        Prepare(CreateTarget(name), folder);
        return 0;
    case [var name, "fuzz"]:
        // Instrumented code can run only after SharpFuzz has attached the coverage map. The inputs run in a child
        // process, so that fuzzing continues after a hang or a stack overflow.
        var target = new Lazy<IFuzzTarget>(() => CreateTarget(name));
        Fuzzer.OutOfProcess.Run(input => target.Value.Run(ReadToEnd(input)));
        return 0;
    case [var name, "replay", var file]:
        CreateTarget(name).Run(File.ReadAllBytes(file));
        return 0;
    default:
        Console.Error.WriteLine("Usage: Pinyon.Fuzz TARGET (prepare FOLDER | fuzz | replay FILE). See tests/fuzz.sh.");
        return 2;
}

static IFuzzTarget CreateTarget(string name) => name switch
{
    "resp" => new RespTarget(),
    "peer" => new PeerTarget(),
    "collections" => new CollectionTarget(),
    "dumps" => new DumpTarget(),
    _ => throw new ArgumentException($"There is no target '{name}'.", nameof(name)),
};

// Writes the seeds to FOLDER/seeds, and instruments the copy of this program in FOLDER/bin.
static void Prepare(IFuzzTarget target, string folder)
{
    string seeds = Directory.CreateDirectory(Path.Combine(folder, "seeds")).FullName;
    foreach ((int index, byte[] seed) in target.CreateSeeds().Index())
    {
        File.WriteAllBytes(Path.Combine(seeds, $"{index}"), seed);
    }

    foreach (string assembly in target.Assemblies)
    {
        Fuzzer.Instrument(Path.Combine(folder, "bin", $"{assembly}.dll"), _ => true, Options.Value);
    }
}

static byte[] ReadToEnd(Stream input)
{
    var bytes = new MemoryStream();
    input.CopyTo(bytes);
    return bytes.ToArray();
}
