using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Costs;

/// <summary>The measured cost of one cluster, and what the formula predicts.</summary>
internal sealed record CostPoint
{
    /// <summary>The cluster that was measured.</summary>
    public required CostPlan Plan { get; init; }

    /// <summary>How many requests were answered during the measurement.</summary>
    public required long Requests { get; init; }

    /// <summary>What was sent during the measurement, by kind.</summary>
    public required IReadOnlyDictionary<MessageKind, KindCost> Measured { get; init; }

    /// <summary>What the formula predicts, by kind, for the batches and their one checkpoint.</summary>
    public required IReadOnlyDictionary<MessageKind, KindCost> Formula { get; init; }

    /// <summary>The length of a request's operation in bytes.</summary>
    public required int OperationBytes { get; init; }

    /// <summary>The length of the results in a reply in bytes.</summary>
    public required int ResultsBytes { get; init; }

    /// <summary>The mean time from sending a request to accepting its answer, in message delays.</summary>
    public required double LatencyDelays { get; init; }

    /// <summary>The latency of the slowest request, in message delays.</summary>
    public required double MaxLatencyDelays { get; init; }

    /// <summary>The measured cost of the protocol's normal case: requests, the three phases and replies.</summary>
    public KindCost NormalCase =>
        KindCost.Sum(Measured.Where(cost => IsOfNormalCase(cost.Key)).Select(static cost => cost.Value));

    /// <summary>The cost of the normal case that the formula predicts.</summary>
    public KindCost NormalCaseFormula =>
        KindCost.Sum(
            Formula.Where(static cost => cost.Key != MessageKind.Checkpoint).Select(static cost => cost.Value)
        );

    /// <summary>The measured cost of the one checkpoint.</summary>
    public KindCost Checkpoint => Measured.GetValueOrDefault(MessageKind.Checkpoint);

    /// <summary>
    /// Everything else that was sent, such as STATUS and repeated messages. The formula does not cover it. Empty if all
    /// went well.
    /// </summary>
    public IReadOnlyDictionary<MessageKind, KindCost> Others =>
        new SortedDictionary<MessageKind, KindCost>(
            Measured.Where(cost => !Formula.ContainsKey(cost.Key)).ToDictionary()
        );

    /// <summary>The kinds for which measurement and formula differ, as sentences. Empty if they agree.</summary>
    public IReadOnlyList<string> Differences =>
        [
            .. Measured
                .Keys.Union(Formula.Keys)
                .Order()
                .Select(kind =>
                    (Kind: kind, Measured: Measured.GetValueOrDefault(kind), Formula: Formula.GetValueOrDefault(kind))
                )
                .Where(static pair => pair.Measured != pair.Formula)
                .Select(static pair =>
                    $"{pair.Kind}: {Describe(pair.Measured)}; by the formula {Describe(pair.Formula)}"
                ),
        ];

    private bool IsOfNormalCase(MessageKind kind) => kind != MessageKind.Checkpoint && Formula.ContainsKey(kind);

    private static string Describe(KindCost cost) =>
        $"{cost.Messages} messages, {cost.Bytes} bytes, {cost.Signatures} signatures, {cost.Macs} MACs";
}
