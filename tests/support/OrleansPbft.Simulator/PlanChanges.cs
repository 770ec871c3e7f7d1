using System.Collections.Immutable;
using System.Globalization;

namespace OrleansPbft.Simulator;

/// <summary>Values that replace what a seed would draw. They come from a person, or from
/// shrinking a failing run. Null leaves a value as drawn.</summary>
/// <remarks>Written for example as <c>clients=1,faults=3:Silent+2:Forge,keep=0+4</c>.</remarks>
internal sealed record PlanChanges
{
    private static readonly ImmutableArray<Field> Fields =
    [
        new(
            "replicas",
            static c => Text(c.Replicas),
            static (c, text) => c with { Replicas = Number(text, 1, ClusterSize.MaxReplicas) }
        ),
        new(
            "byzantine",
            static c => Text(c.Byzantine),
            static (c, text) => c with { Byzantine = Number(text, 0, ClusterSize.MaxReplicas) }
        ),
        new(
            "ops",
            static c => Text(c.Operations),
            static (c, text) => c with { Operations = Number(text, 1, 1_000_000) }
        ),
        new(
            "ms",
            static c => Text(c.Milliseconds),
            static (c, text) => c with { Milliseconds = Number(text, 1, 24 * 3_600_000) }
        ),
        new("clients", static c => Text(c.Clients), static (c, text) => c with { Clients = Number(text, 1, 64) }),
        new(
            "faulty-clients",
            static c => Text(c.FaultyClients),
            static (c, text) => c with { FaultyClients = Number(text, 0, 16) }
        ),
        new(
            "requests",
            static c => Text(c.Requests),
            static (c, text) => c with { Requests = Number(text, 0, 1_000_000) }
        ),
        new(
            "after",
            static c => Text(c.RequestsAfterHealing),
            static (c, text) => c with { RequestsAfterHealing = Number(text, 0, 1_000_000) }
        ),
        new("inflight", static c => Text(c.InFlight), static (c, text) => c with { InFlight = Number(text, 1, 1024) }),
        new("bundle", static c => Text(c.Bundle), static (c, text) => c with { Bundle = Number(text, 1, 64) }),
        new(
            "reads",
            static c => Text(c.ReadsPerMille),
            static (c, text) => c with { ReadsPerMille = Number(text, 0, 1000) }
        ),
        new(
            "drop",
            static c => Text(c.DropPerMille),
            static (c, text) => c with { DropPerMille = Number(text, 0, 1000) }
        ),
        new(
            "duplicate",
            static c => Text(c.DuplicatePerMille),
            static (c, text) => c with { DuplicatePerMille = Number(text, 0, 1000) }
        ),
        new(
            "tail",
            static c => Text(c.TailPerMille),
            static (c, text) => c with { TailPerMille = Number(text, 0, 1000) }
        ),
        new("steady", static c => Text(c.HasSteadyLinks), static (c, text) => c with { HasSteadyLinks = Flag(text) }),
        new("calm", static c => Text(c.IsCalm), static (c, text) => c with { IsCalm = Flag(text) }),
        new("clocks", static c => Text(c.HasEqualClocks), static (c, text) => c with { HasEqualClocks = Flag(text) }),
        new("plain", static c => Text(c.IsPlain), static (c, text) => c with { IsPlain = Flag(text) }),
        new("durable", static c => Text(c.IsDurable), static (c, text) => c with { IsDurable = Flag(text) }),
        new("macs", static c => Text(c.HasMacs), static (c, text) => c with { HasMacs = Flag(text) }),
        new("faults", static c => c.Faults, static (c, text) => c with { Faults = text }),
        new("wipe", static c => Text(c.LosesDisk), static (c, text) => c with { LosesDisk = Flag(text) }),
        new("keep", static c => c.Incidents, static (c, text) => c with { Incidents = text }),
    ];

    /// <summary>Changes nothing.</summary>
    public static PlanChanges None { get; } = new();

    /// <summary>The number of replicas.</summary>
    public int? Replicas { get; init; }

    /// <summary>How many replicas are faulty in ways that can do harm. This may be more than f.</summary>
    public int? Byzantine { get; init; }

    /// <summary>About how many operations all clients together request while the network is bad.</summary>
    public int? Operations { get; init; }

    /// <summary>How long the network is bad, in simulated milliseconds.</summary>
    public int? Milliseconds { get; init; }

    /// <summary>How many correct clients there are.</summary>
    public int? Clients { get; init; }

    /// <summary>How many faulty clients there are.</summary>
    public int? FaultyClients { get; init; }

    /// <summary>How many requests each client makes while the network is bad.</summary>
    public int? Requests { get; init; }

    /// <summary>How many more requests each client makes once the network is good again.</summary>
    public int? RequestsAfterHealing { get; init; }

    /// <summary>How many requests a client has in flight.</summary>
    public int? InFlight { get; init; }

    /// <summary>How many operations a request bundles.</summary>
    public int? Bundle { get; init; }

    /// <summary>How many of a thousand requests only read.</summary>
    public int? ReadsPerMille { get; init; }

    /// <summary>How many of a thousand messages are lost.</summary>
    public int? DropPerMille { get; init; }

    /// <summary>How many of a thousand messages arrive twice.</summary>
    public int? DuplicatePerMille { get; init; }

    /// <summary>How many of a thousand messages are very late.</summary>
    public int? TailPerMille { get; init; }

    /// <summary>True if every message takes the same time.</summary>
    public bool? HasSteadyLinks { get; init; }

    /// <summary>
    /// True if the primary and the network are healthy, and at most one backup or one client is faulty. Then no view
    /// may end.
    /// </summary>
    public bool? IsCalm { get; init; }

    /// <summary>True if all correct clocks show the same time.</summary>
    public bool? HasEqualClocks { get; init; }

    /// <summary>True if nothing is signed, unless a replica forges or damages messages.</summary>
    public bool? IsPlain { get; init; }

    /// <summary>
    /// True if each replica keeps a real journal, on a disk that can crash in the middle of its work.
    /// </summary>
    public bool? IsDurable { get; init; }

    /// <summary>
    /// True for real signatures and MACs. False for real signatures without session keys, which is the fallback of the
    /// protocol. Null leaves it to the seed, and then few runs sign.
    /// </summary>
    public bool? HasMacs { get; init; }

    /// <summary>Which replicas are faulty, and how: for example <c>3:Silent+2:Forge</c>, or <c>none</c>.</summary>
    public string? Faults { get; init; }

    /// <summary>True if a replica loses its disk, provided that the cluster can recover from it.</summary>
    public bool? LosesDisk { get; init; }

    /// <summary>The numbers of the drawn incidents that take place: for example <c>0+4</c>, or <c>none</c>.</summary>
    public string? Incidents { get; init; }

    /// <summary>Reads the text that <see cref="ToString"/> writes.</summary>
    /// <exception cref="ArgumentException">The text is not valid. The message says why.</exception>
    public static PlanChanges Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        var changes = None;
        foreach (var part in text.Split(',', StringSplitOptions.RemoveEmptyEntries))
        {
            var at = part.IndexOf('=', StringComparison.Ordinal);
            var field = at < 0 ? null : Fields.FirstOrDefault(field => field.Name == part[..at]);
            if (field is null)
                throw new ArgumentException(
                    $"'{part}' is not part of a plan. The parts are {string.Join(", ", Fields.Select(static field => field.Name + "="))}."
                );
            changes = field.Write(changes, part[(at + 1)..]);
        }

        return changes;
    }

    /// <inheritdoc/>
    public override string ToString() =>
        string.Join(
            ',',
            Fields
                .Select(field => (field.Name, Text: field.Read(this)))
                .Where(static set => set.Text is not null)
                .Select(static set => $"{set.Name}={set.Text}")
        );

    /// <summary>Reads the faults in <see cref="Faults"/>.</summary>
    internal SortedDictionary<ReplicaId, FaultKind> ReadFaults(ClusterSize cluster)
    {
        var faults = new SortedDictionary<ReplicaId, FaultKind>();
        foreach (var part in ListOf(Faults!))
        {
            var words = part.Split(':');
            if (
                words.Length != 2
                || !int.TryParse(words[0], NumberStyles.None, CultureInfo.InvariantCulture, out var replica)
                || replica >= cluster.Replicas
                || !Enum.TryParse<FaultKind>(words[1], out var kind)
                || !Enum.IsDefined(kind)
                || !faults.TryAdd(new(replica), kind)
            )
            {
                throw new ArgumentException(
                    $"'{part}' is not a fault. Write 3:Silent, with a replica of {cluster} and one of {string.Join(", ", Enum.GetNames<FaultKind>())}."
                );
            }

            if (kind == FaultKind.DamagedDisk && IsDurable != true)
                throw new ArgumentException($"'{part}' needs durable=1: without it there are no journals to damage.");
        }

        return faults;
    }

    /// <summary>Reads the numbers in <see cref="Incidents"/>.</summary>
    internal HashSet<int> ReadIncidents() =>
        [.. ListOf(Incidents!).Select(static part => Number(part, 0, int.MaxValue)!.Value)];

    /// <summary>Writes a list in the format of these changes.</summary>
    internal static string ListFrom<T>(IEnumerable<T> parts) =>
        string.Join('+', parts) is { Length: > 0 } list ? list : "none";

    private static string[] ListOf(string text) =>
        text == "none" ? [] : text.Split('+', StringSplitOptions.RemoveEmptyEntries);

    private static string? Text(int? number) => number?.ToString(CultureInfo.InvariantCulture);

    private static string? Text(bool? flag) =>
        flag is { } set
            ? set
                ? "1"
                : "0"
            : null;

    private static int? Number(string text, int min, int max) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && number >= min
        && number <= max
            ? number
            : throw new ArgumentException($"'{text}' is not a number from {min} to {max}.");

    private static bool? Flag(string text) =>
        text switch
        {
            "0" => false,
            "1" => true,
            _ => throw new ArgumentException($"'{text}' is neither 0 nor 1."),
        };

    private sealed record Field(
        string Name,
        Func<PlanChanges, string?> Read,
        Func<PlanChanges, string, PlanChanges> Write
    );
}
