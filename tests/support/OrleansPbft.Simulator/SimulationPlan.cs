using System.Globalization;
using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Network;

namespace OrleansPbft.Simulator;

/// <summary>
/// Everything that a run consists of, drawn from its seed: cluster, options, network, faults and clients. The same seed
/// and changes always give the same plan.
/// </summary>
internal sealed record SimulationPlan
{
    internal SimulationPlan(ulong seed, PlanChanges changes, ProtocolOptions options)
    {
        Seed = seed;
        Changes = changes;
        Options = options;
    }

    /// <summary>The seed from which everything is drawn.</summary>
    public ulong Seed { get; }

    /// <summary>The values that replace drawn ones.</summary>
    public PlanChanges Changes { get; }

    /// <summary>The cluster's options.</summary>
    public ProtocolOptions Options { get; internal init; }

    /// <summary>True if envelopes have real signatures, so that damaged ones are noticed. Few runs do,
    /// because a signature costs as much as a hundred steps.</summary>
    public bool IsSigned { get; internal init; }

    /// <summary>How many correct clients there are.</summary>
    public int Clients { get; internal init; }

    /// <summary>How many faulty clients there are.</summary>
    public int FaultyClients { get; internal init; }

    /// <summary>How many requests each client makes while the network is bad.</summary>
    public int RequestsPerClient { get; internal init; }

    /// <summary>How many more requests each client makes once the network is good again. This traffic
    /// shows replicas that are behind what they lack.</summary>
    public int RequestsAfterHealing { get; internal init; }

    /// <summary>
    /// True if requests are spread over the safety phase. Otherwise each comes as soon as the ones before are answered.
    /// </summary>
    public bool SpreadsRequests { get; internal init; }

    /// <summary>How many of a thousand requests only read. They are ordered only if they must be.</summary>
    public int ReadsPerMille { get; internal init; }

    /// <summary>The most requests that a client has in flight.</summary>
    public int MaxInFlight { get; internal init; }

    /// <summary>The most operations in one request.</summary>
    public int MaxOperationsPerRequest { get; internal init; }

    /// <summary>The longest written value in bytes.</summary>
    public int MaxValueBytes { get; internal init; }

    /// <summary>How long the network is bad.</summary>
    public TimeSpan SafetyPhase { get; internal init; }

    /// <summary>
    /// True if state digests are compared after every batch. Otherwise they are compared only at checkpoints and at the
    /// end.
    /// </summary>
    public bool ComparesEveryState { get; internal init; }

    /// <summary>The faulty replicas, and what is wrong with each.</summary>
    public IReadOnlyDictionary<ReplicaId, FaultKind> Faults { get; internal init; } =
        new Dictionary<ReplicaId, FaultKind>();

    /// <summary>When faults begin, from the start of the run.</summary>
    public TimeSpan FaultsBegin { get; internal init; }

    /// <summary>What happens to the cluster while the network is bad, each with its number.</summary>
    internal IReadOnlyList<(int Number, Incident Incident)> Incidents { get; init; } = [];

    /// <summary>The loss of a replica's disk or the corruption of its state; null if the plan has neither.</summary>
    internal DiskLoss? DiskLoss { get; init; }

    /// <summary>
    /// True if the replica has a fault or loses its disk, and so counts towards the f faulty replicas.
    /// </summary>
    internal bool IsFaulty(ReplicaId replica) =>
        Faults.ContainsKey(replica) || (DiskLoss is { IsCorruption: false } loss && loss.Replica == replica);

    internal NetworkConditions Conditions { get; init; } = NetworkConditions.Good;

    internal ClientSessionOptions ClientOptions { get; init; } = new() { Cluster = new(1) };

    internal IReadOnlyList<LoopOptions> Loops { get; init; } = [];

    /// <summary>How long it takes to write a fetched state to the disk, in runs without real journals.</summary>
    public TimeSpan StateWriting { get; internal init; }

    /// <summary>The options for real journals; null if the run uses a simplified model of a journal.</summary>
    internal DiskConditions? Disks { get; init; }

    /// <summary>The argument that gives this plan again, for example <c>seed=48,clients=1</c>.</summary>
    public string Argument => Changes == PlanChanges.None ? $"seed={Seed}" : $"seed={Seed},{Changes}";

    /// <summary>The command that runs this plan again.</summary>
    public string Replay => $"dotnet run --project tests/support/OrleansPbft.Simulator -- simulate --plan {Argument}";

    /// <summary>Draws the plan of a seed.</summary>
    /// <param name="seed">The seed from which everything is drawn.</param>
    /// <param name="changes">Values that replace drawn ones; by default none.</param>
    /// <exception cref="ArgumentException">The changes contradict each other or the protocol's limits.</exception>
    public static SimulationPlan Draw(ulong seed, PlanChanges? changes = null) =>
        PlanGenerator.Draw(seed, changes ?? PlanChanges.None);

    /// <summary>Reads the text of <see cref="Argument"/>.</summary>
    /// <exception cref="ArgumentException">The text is not a plan. The message says why.</exception>
    public static SimulationPlan Parse(string argument)
    {
        ArgumentNullException.ThrowIfNull(argument);
        var comma = argument.IndexOf(',', StringComparison.Ordinal);
        var head = comma < 0 ? argument : argument[..comma];
        if (
            !head.StartsWith("seed=", StringComparison.Ordinal)
            || !ulong.TryParse(head.AsSpan(5), NumberStyles.None, CultureInfo.InvariantCulture, out var seed)
        )
        {
            throw new ArgumentException($"'{argument}' is not a plan. A plan begins with seed=<number>.");
        }

        return Draw(seed, comma < 0 ? PlanChanges.None : PlanChanges.Parse(argument[(comma + 1)..]));
    }

    /// <inheritdoc/>
    public override string ToString()
    {
        var text = new StringBuilder();
        text.AppendLine(
            CultureInfo.InvariantCulture,
            $"seed {Seed}: {Options.Cluster} K={Options.CheckpointInterval} L={Options.LogWindow} W={Options.SessionWindow}"
                + $" batch {Options.MaxBatchSize} in {Options.MaxBatchDelay.TotalMilliseconds} ms, pipeline {Options.Pipeline}, pending {Options.MaxPendingRequests},"
                + $" sessions {Options.MaxSessions}, ranges of {Options.RangeBytes} B, {(!IsSigned ? "plain" : Changes.HasMacs == true ? "with MACs" : "signed")}"
        );
        text.AppendLine(
            CultureInfo.InvariantCulture,
            $"  {Clients} clients x ({RequestsPerClient} + {RequestsAfterHealing}) requests of up to {MaxOperationsPerRequest}"
                + $" operations, {MaxInFlight} in flight, values up to {MaxValueBytes} B{(SpreadsRequests ? ", spread" : "")}, {ReadsPerMille}‰ reads; {FaultyClients} faulty clients"
        );
        text.AppendLine(
            CultureInfo.InvariantCulture,
            $"  network for {SafetyPhase.TotalMilliseconds} ms: {Conditions}"
        );
        if (Disks is not null)
            text.AppendLine(CultureInfo.InvariantCulture, $"  {Disks}");
        else
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"  a fetched state is on the disk after {StateWriting.TotalMilliseconds} ms"
            );
        foreach (var (number, incident) in Incidents)
            text.AppendLine(CultureInfo.InvariantCulture, $"  #{number} {incident}");
        foreach (var (replica, fault) in Faults)
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"  {replica} {fault} from {FaultsBegin.TotalMilliseconds} ms"
            );
        if (DiskLoss is not null)
            text.AppendLine(CultureInfo.InvariantCulture, $"  {DiskLoss}");
        return text.ToString();
    }
}
