namespace Pinyon.Cluster.Tests.Soak;

/// <summary>Writes the progress of a soak test and the logs of its nodes to a folder. Thread-safe.</summary>
internal sealed class SoakLog
{
    private readonly Lock _lock = new();
    private readonly ITestOutputHelper _output;
    private int _nodeLogCount;

    public SoakLog(string folderName, ITestOutputHelper output)
    {
        _output = output;
        Folder = Path.Combine(AppContext.BaseDirectory, folderName);
        if (Directory.Exists(Folder)) Directory.Delete(Folder, recursive: true);
        Directory.CreateDirectory(Folder);
    }

    public string Folder { get; }

    /// <summary>Writes a line to the test's output and to the file progress.log.</summary>
    public void Write(string text) => _output.WriteLine(Append(text));

    /// <summary>Writes a line only to the file progress.log.</summary>
    public void WriteDetail(string text) => Append($"  {text}");

    public void SaveNodeLog(PlannedNode node, string text)
    {
        string name = $"{Interlocked.Increment(ref _nodeLogCount):000}-{node.Cluster.Label}-{node.Name}.log";
        File.WriteAllText(Path.Combine(Folder, name), text + "\n");
    }

    private string Append(string text)
    {
        string line = $"{TimeProvider.System.GetLocalNow():HH:mm:ss.fff} {text}";
        lock (_lock) File.AppendAllLines(Path.Combine(Folder, "progress.log"), [line]);
        return line;
    }
}
