using System.Text;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Tables;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests.Tables;

/// <summary>Loads tables into grains without a silo, through a client whose calls a test can disturb.</summary>
internal sealed class TableRig : TimeProvider, IFakeClient, IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-tables-");

    public ReplicatedGrainTester Tester { get; set; } = new(typeof(Deed), typeof(Till));

    /// <summary>Gets each write, and the function that executes it.</summary>
    public Func<GrainCall, Func<Task<BundleAnswer>>, Task<BundleAnswer>> OnCall { get; set; } =
        static (_, run) => run();

    public CancellationTokenSource Stop { get; set; } = new();

    public int MaxRequestBytes { get; set; } = 256 << 10;

    public ClientId Id => Tester.Client;

    private IPbftClient Replicas => ((IPbftClient)Tester).For(GrainCall.Service);

    public static TableLoad OfTills(string path) => new("Till", "Add", path, new("till"));

    public static TableLoad OfDeeds(string path) => new("Deed", "Issue", path, new("key"));

    public string PathOf(string name) => Path.Combine(_folder.FullName, name);

    public string Write(string text, string name = "table.csv")
    {
        File.WriteAllText(PathOf(name), text, new UTF8Encoding());
        return PathOf(name);
    }

    public Task<CommandOutput> RunAsync(TableLoad load, ClusterId cluster = default) =>
        load.RunAsync(
            new(this),
            cluster,
            MaxRequestBytes,
            new(TextReader.Null, TextWriter.Null, TextWriter.Null) { Time = this },
            Stop.Token
        );

    /// <summary>Returns what the console prints for a load that it refuses.</summary>
    public async Task<string> RefusalOfAsync(TableLoad load, ClusterId cluster = default)
    {
        var failure = await Assert.ThrowsAnyAsync<Exception>(() => RunAsync(load, cluster));
        return Failures.Describe(failure)?.Text
            ?? throw new InvalidOperationException("The console would crash.", failure);
    }

    public Task<List<int>> AmountsOf(long till) => Tester.GetGrain<ITill>(till).Amounts();

    public override DateTimeOffset GetUtcNow() => Tester.Time;

    public IPbftClient For(string service) => this;

    public Task<BundleAnswer> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken = default
    ) => OnCall(GrainCall.Decode(operations[0].Span), () => Replicas.SubmitAsync(operations, cancellationToken));

    public Task<BundleAnswer> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken = default
    ) => Replicas.QueryAsync(operations, cancellationToken);

    public void Dispose()
    {
        Stop.Dispose();
        _folder.Delete(recursive: true);
    }
}
