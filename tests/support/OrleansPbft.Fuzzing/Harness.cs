using SharpFuzz;

namespace OrleansPbft.Fuzzing;

/// <summary>Runs a target's inputs, and checks the memory that they take.</summary>
internal sealed class Harness(ITarget target)
{
    /// <summary>Writes the seeds and the dictionary of afl-fuzz into two new folders of this one.</summary>
    public void WriteSeeds(string folder)
    {
        byte[][] seeds = [.. target.Seeds()];
        Assert.All(seeds, seed => Assert.True(Run(seed).IsAccepted, "The seed is refused."));
        Write("seeds", seeds);
        Write("tokens", target.Tokens.Select(System.Text.Encoding.UTF8.GetBytes));

        void Write(string name, IEnumerable<byte[]> files)
        {
            var path = Directory.CreateDirectory(Path.Combine(folder, name)).FullName;
            foreach (var (index, bytes) in files.Index())
                File.WriteAllBytes(Path.Combine(path, $"{index}"), bytes);
        }
    }

    /// <summary>Runs the inputs that afl-fuzz sends. SharpFuzz reports an exception as a crash.</summary>
    public void Fuzz()
    {
        WarmUp();
        // SharpFuzz 2.3.0 fills its stream for the first run before afl-fuzz has written that input.
        Fuzzer.Run((Stream _) => Run(File.ReadAllBytes("/dev/stdin")));
    }

    /// <summary>
    /// Runs one input file, or all files in a folder, and prints statistics. Edge coverage is counted only in
    /// instrumented code.
    /// </summary>
    public void Replay(string path)
    {
        WarmUp();
        var files = Directory.Exists(path) ? Directory.GetFiles(path) : [path];
        var (edges, accepted, memory) = (new HashSet<int>(), 0, 0.0);
        foreach (var file in files)
        {
            var (isAccepted, shareOfLimit) = Run(File.ReadAllBytes(file));
            accepted += isAccepted ? 1 : 0;
            memory = Math.Max(memory, shareOfLimit);
            var map = Coverage.Map;
            for (var edge = 0; edge < map.Length; edge++)
            {
                if (map[edge] > 0)
                    edges.Add(edge);
            }
        }

        Console.WriteLine(
            $"{edges.Count} edges, {files.Length} inputs, {accepted} accepted, up to {memory:P0} of the memory limit"
        );
    }

    /// <summary>Runs static constructors and fills caches, which would look like new coverage.</summary>
    private void WarmUp()
    {
        foreach (var seed in target.Seeds())
            Run(seed);
    }

    private (bool IsAccepted, double ShareOfLimit) Run(byte[] input)
    {
        var (isAccepted, allocated, limit) = Measure(input);
        // The first use of a type or of a pooled buffer allocates once for the whole process.
        if (allocated > limit / 2)
            (isAccepted, allocated, limit) = Measure(input);
        Assert.True(allocated <= limit, $"The input has allocated {allocated} bytes, and its limit is {limit}.");
        return (isAccepted, (double)allocated / limit);
    }

    private (bool IsAccepted, long Allocated, long Limit) Measure(byte[] input)
    {
        var test = target.Prepare([.. input]);
        Coverage.Reset(); // discards the coverage from preparing the input, which also runs product code
        var before = GC.GetAllocatedBytesForCurrentThread();
        var isAccepted = test.Decode();
        return (isAccepted, GC.GetAllocatedBytesForCurrentThread() - before, target.Limit.For(test.Bytes));
    }
}
