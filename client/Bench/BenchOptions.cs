using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Bench;

/// <summary>The options of a benchmark.</summary>
/// <param name="Clients">How many clients there are, each with its own session.</param>
/// <param name="Concurrency">
/// How many concurrent callers share each client. Each caller has one call in flight. The client combines
/// single-operation calls into shared requests.
/// </param>
/// <param name="Bundle">How many operations one request has.</param>
/// <param name="Payload">How many bytes a written value has.</param>
/// <param name="Reads">The percentage of operations that are reads.</param>
/// <param name="Ordered">
/// Whether reads go through PBFT's ordering like writes, and share requests with writes. Otherwise each request has
/// only reads or only writes, and the replicas answer the reads directly.
/// </param>
/// <param name="Keys">How many keys there are. All are used equally often.</param>
/// <param name="Operations">How many operations to measure; null to measure for <see cref="Duration"/> instead.</param>
/// <param name="Connections">How many connections the clients share.</param>
/// <param name="Seed">The seed of the clients' random choices.</param>
internal sealed record BenchOptions(
    int Clients = 64,
    int Concurrency = 1,
    int Bundle = 64,
    int Payload = 16,
    int Reads = 0,
    bool Ordered = false,
    int Keys = 100_000,
    long? Operations = null,
    int Connections = 4,
    ulong Seed = 1
)
{
    /// <summary>How long to measure.</summary>
    public TimeSpan Duration { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>How long the clients run before anything is measured.</summary>
    public TimeSpan Warmup { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>How many requests to measure; null if the time ends the measurement.</summary>
    public long? Requests => Operations is { } operations ? (operations + Bundle - 1) / Bundle : null;

    /// <summary>Lists everything that is wrong with these options, as sentences. Empty if nothing is.</summary>
    /// <param name="cluster">The cluster to measure, for a check of its limits; null if it is not known yet.</param>
    public IReadOnlyList<string> Problems(ClusterInfo? cluster = null)
    {
        var problems = new List<string>();
        Require(
            cluster is null || cluster.Services.Contains(nameof(KeyValueStore)),
            $"The benchmark needs a key-value store, and this cluster replicates {cluster?.Service}."
        );
        Require(Clients is >= 1 and <= 10_000, "--clients must be 1 to 10000.");
        Require(
            Concurrency >= 1 && (long)Concurrency * Clients <= 16_384,
            "--concurrency must be 1 or more, and all clients together can have at most 16384 callers."
        );
        Require(Bundle is >= 1 and <= 65_535, "--bundle must be 1 to 65535.");
        Require(
            Payload is >= 0 and <= KeyValueStore.MaxValueBytes,
            $"--payload must be 0 to {KeyValueStore.MaxValueBytes}."
        );
        Require(Reads is >= 0 and <= 100, "--reads must be 0 to 100.");
        Require(Keys >= 1, "--keys must be 1 or more.");
        Require(
            Duration > TimeSpan.Zero && Duration <= TimeSpan.FromDays(1),
            "--duration must be above 0 and at most 86400 seconds."
        );
        Require(Operations is null or >= 1, "--operations must be 1 or more.");
        Require(Warmup >= TimeSpan.Zero && Warmup <= TimeSpan.FromHours(1), "--warmup must be 0 to 3600 seconds.");
        Require(Connections is >= 1 and <= 256, "--connections must be 1 to 256.");
        if (problems.Count > 0 || cluster is null)
            return problems;

        var limits = cluster.Options;
        Require(
            Bundle <= limits.MaxOperationsPerRequest,
            $"--bundle is {Bundle}, but this cluster allows {limits.MaxOperationsPerRequest} operations in a request (MaxOperationsPerRequest)."
        );
        var addressBytes = ServiceAddress.Add(default, service: 0, cluster.Services.Count).Length;
        var bytes = MessageEncoding.RequestEnvelopeBytes(
            Bundle,
            (long)Bundle * (addressBytes + OperationSource.MaxOperationBytes(Payload))
        );
        Require(
            bytes <= limits.MaxRequestBytes,
            $"A request would be up to {bytes} bytes long, but this cluster allows {limits.MaxRequestBytes} (MaxRequestBytes). "
                + "Lower --bundle or --payload."
        );
        var results = (long)Bundle * (OperationSource.ResultOverheadBytes + Payload);
        Require(
            Reads == 0 || results <= limits.MaxResultBytes,
            $"Results would be up to {results} bytes long, but this cluster allows {limits.MaxResultBytes} (MaxResultBytes). "
                + "Lower --bundle or --payload."
        );
        return problems;

        void Require(bool holds, string problem)
        {
            if (!holds)
                problems.Add(problem);
        }
    }
}
